//! The same six seconds in every format that an origin serves.

use crate::clip::{AAC, H264, ffmpeg, inputs};
use std::{collections::HashMap, fs, sync::Arc};

/// Of one second each.
pub(crate) const SEGMENTS: usize = 6;

/// | Name | Contents |
/// |---|---|
/// | `muxed.m3u8`, `video.m3u8`, `audio.m3u8` | MPEG-TS. With the prefix `late-`, timestamps are 1,000 s later |
/// | `fmp4.m3u8`, `ranges.m3u8`, `encrypted.m3u8`, `packed.m3u8` | fragmented MP4, byte ranges, AES-128, and ADTS after ID3 |
/// | `flv`, `mpegts`, `mp4`, `mpjpeg`, `adts` | one response |
#[derive(Debug)]
pub struct Files(pub(crate) HashMap<String, Vec<u8>>);

impl Files {
    pub async fn encode() -> anyhow::Result<Arc<Self>> {
        let dir = tempfile::tempdir()?;
        fs::write(dir.path().join("key"), b"0123456789abcdef")?;
        fs::write(dir.path().join("key-info"), "key\nkey\n")?;
        ffmpeg(dir.path(), &format!("{} {H264} {AAC} -f flv flv -f mpjpeg mpjpeg", inputs(SEGMENTS.try_into()?)))
            .await?;
        let hls = "-c copy -hls_time 1 -hls_list_size 0";
        let mut args = format!(
            "-i flv -c copy -f mpegts mpegts -c copy -f adts adts -c copy -movflags cmaf+frag_keyframe -f mp4 mp4 \
             {hls} -hls_segment_type fmp4 fmp4.m3u8 {hls} -hls_flags single_file ranges.m3u8 \
             {hls} -hls_key_info_file key-info -hls_flags periodic_rekey encrypted.m3u8 \
             -c copy -vn -f segment -segment_time 1 -segment_list packed.m3u8 packed%d.aac"
        );
        for (name, tracks) in [("muxed", ""), ("video", "-an"), ("audio", "-vn")] {
            args += &format!(" {hls} {tracks} {name}.m3u8 {hls} {tracks} -output_ts_offset 1000 late-{name}.m3u8");
        }
        ffmpeg(dir.path(), &args).await?;
        let mut files = HashMap::new();
        for entry in fs::read_dir(dir.path())? {
            let entry = entry?;
            files.insert(entry.file_name().to_string_lossy().into_owned(), fs::read(entry.path())?);
        }
        // FFmpeg's transport streams start at 1.4 s. A frame lasts 64 ms.
        for number in 0..SEGMENTS as u64 {
            let timestamp = 90 * (1_400 + (1_000 * number).next_multiple_of(64));
            let tag = b"ID3\x04\0\0\0\0\0\x3FPRIV\0\0\0\x35\0\0com.apple.streaming.transportStreamTimestamp\0";
            files
                .entry(format!("packed{number}.aac"))
                .or_default()
                .splice(..0, [tag, &timestamp.to_be_bytes()[..]].concat());
        }
        Ok(Arc::new(Self(files)))
    }

    pub fn get(&self, name: &str) -> Option<&[u8]> {
        self.0.get(name).map(Vec::as_slice)
    }
}
