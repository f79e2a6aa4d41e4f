//! Tests a source's address by pulling it until its first keyframe, without publishing it.

use super::{error::Error, keyframe, puller::Puller, sink::Sink};
use crate::{
    config::{Config, Ffmpeg},
    pipeline::ffmpeg::Command,
};
use bytes::Bytes;
use data_encoding::BASE64;
use media::{Frame, codec::Codec, transcode::Input};
use proto::{
    api::{SourceFailure, SourceStep, SourceTest},
    internal::SourceAddress,
};
use std::{io, time::Duration};
use tokio::{sync::Semaphore, time::timeout};

const TESTS_MAX: usize = 4;
const KEYFRAME_TIMEOUT: Duration = Duration::from_secs(30);
const DECODE_TIMEOUT: Duration = Duration::from_secs(8);
const JPEG_BYTES_MAX: u64 = 512 * 1024;
const JPEG_OPTIONS: &str = "-frames:v 1 -vf scale='min(640,iw)':'ow/dar' -c:v mjpeg -q:v 5 -f image2pipe pipe:1";

pub(crate) struct SourceTester {
    puller: Puller,
    ffmpeg: Ffmpeg,
    slots: Semaphore,
}

proto::debug_fields!(SourceTester { slots });

impl SourceTester {
    pub(crate) fn new(config: &Config) -> anyhow::Result<Self> {
        Ok(Self {
            puller: Puller::new(config.source_networks.clone())?,
            ffmpeg: config.ffmpeg.clone(),
            slots: Semaphore::new(TESTS_MAX),
        })
    }

    /// `None` if too many tests are running.
    pub(crate) async fn test(&self, address: &SourceAddress) -> Option<SourceTest> {
        let _slot = self.slots.try_acquire().ok()?;
        let failure = match timeout(KEYFRAME_TIMEOUT, Box::pin(self.keyframe(address))).await {
            Ok(Ok(None)) => return Some(SourceTest::default()),
            Ok(Ok(Some(frame))) => {
                let jpeg = self
                    .jpeg(&frame)
                    .await
                    .inspect_err(|error| tracing::info!(%error, "cannot decode a source's keyframe"));
                let video_codec = Some(frame.codec().name().to_owned());
                let jpeg = jpeg.ok().map(|jpeg| BASE64.encode(&jpeg));
                return Some(SourceTest { failure: None, video_codec, jpeg });
            }
            Ok(Err(error)) => {
                SourceFailure { step: error.step(), detail: error.to_string(), fingerprint: error.fingerprint() }
            }
            Err(_) => {
                let detail = format!("No keyframe has arrived for {} s.", KEYFRAME_TIMEOUT.as_secs());
                SourceFailure { step: SourceStep::Media, detail, fingerprint: None }
            }
        };
        Some(SourceTest { failure: Some(failure), ..SourceTest::default() })
    }

    async fn keyframe(&self, address: &SourceAddress) -> Result<Option<Frame>, Error> {
        let mut logins = address.logins.iter();
        loop {
            let (mut sink, mut items) = Sink::new(None);
            let mut early = Vec::new();
            let result = tokio::select! {
                biased;
                result = keyframe::first(&mut items, &mut early) => result,
                result = self.puller.pull(address, logins.next(), &mut sink) => result.and(Err(Error::Ended)),
            };
            if !matches!(result, Err(Error::Password(_))) || logins.len() == 0 {
                return result;
            }
        }
    }

    async fn jpeg(&self, frame: &Frame) -> io::Result<Bytes> {
        let (mut input, header) = Input::new(frame, 1);
        let file = [header, input.write(frame)].concat();
        let mut command =
            Command::new(&self.ffmpeg, if matches!(frame.codec(), Codec::Flash(_)) { "flv" } else { "matroska" }, &[])?;
        timeout(DECODE_TIMEOUT, command.args(JPEG_OPTIONS.split(' ')).output(&file, JPEG_BYTES_MAX)).await?
    }
}
