//! The transcoding budget and encoder.

use crate::config::cpu::Cpu;
use kit::env::Env;

const CORES_MAX: f64 = 4_096.0;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TranscodeSettings {
    /// `EDGE_TRANSCODE_CORES` in thousandths; default half of the cores. Zero is `off`.
    pub budget_millicores: u32,
    /// `EDGE_TRANSCODE_ENCODER`: ffmpeg's name of an H.264 encoder; default `libx264`.
    pub encoder: String,
}

impl TranscodeSettings {
    pub(super) fn read(env: &mut Env) -> Self {
        Self {
            budget_millicores: env
                .read("EDGE_TRANSCODE_CORES", millicores)
                .unwrap_or_else(|| thousandths(Cpu::detect().cores / 2.0)),
            encoder: env.read("EDGE_TRANSCODE_ENCODER", encoder).unwrap_or_else(|| "libx264".into()),
        }
    }
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "positive, and the cast saturates")]
fn thousandths(cores: f64) -> u32 {
    (cores * 1_000.0).round() as u32
}

pub(super) fn millicores(text: &str) -> Result<u32, String> {
    match text.parse::<f64>() {
        _ if text == "off" => Ok(0),
        Ok(cores @ 0.0..=CORES_MAX) => Ok(thousandths(cores)),
        _ => Err("must be a number of cores, such as 4 or 0.5, or `off`".into()),
    }
}

fn encoder(text: &str) -> Result<String, String> {
    let is_name = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    is_name.then(|| text.into()).ok_or_else(|| "must be the name of an ffmpeg encoder, such as libx264".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn budget_is_a_number_of_cores_or_off() {
        assert_eq!(["off", "0.5", "12"].map(millicores), [Ok(0), Ok(500), Ok(12_000)]);
        assert!(["-1", "NaN", "inf", "all"].into_iter().all(|text| millicores(text).is_err()));
        assert!(encoder("h264_nvenc").is_ok() && encoder("libx264 -i x").is_err());
    }
}
