//! `keystone up --https`: how a phone comes to trust its CA.

use crate::{
    authority::root_certificate,
    data::{DataError, at},
    plan::{Plan, Scope},
};
use aws_lc_rs::digest::{SHA256, digest};
use std::io;

const PHONE_STEPS: &str = "To use the camera of a phone on this network:
  1. Download the CA certificate on the phone, and compare its SHA-256 fingerprint.
  2. Android: in Settings, search for \"CA certificate\" and install the file.
     iPhone: install the profile in Settings, then enable it in General > About > Certificate Trust Settings.";

/// What to print about phones, once Caddy runs.
///
/// # Errors
/// The CA's certificate cannot be read.
pub fn instructions(plan: &Plan) -> Result<Vec<String>, DataError> {
    let is_reachable = !plan.options.host.is_loopback();
    let Some(origin) = plan.options.https_origin(plan.ports) else {
        let hint = "Browsers on other devices allow the camera only over HTTPS. Add --https for that.";
        return Ok((is_reachable && plan.options.scope == Scope::All).then(|| hint.to_owned()).into_iter().collect());
    };
    let path = root_certificate(&plan.data);
    let fingerprint = std::fs::read_to_string(&path).and_then(|pem| fingerprint(&pem)).map_err(at(&path))?;
    let certificate = format!("CA certificate: {}/keystone-ca.crt\n  SHA-256: {fingerprint}", plan.origin());
    let next = if is_reachable {
        format!("{PHONE_STEPS}\n  3. Open {origin}/streams")
    } else {
        "Only this machine can connect. For a phone, add --host with this machine's network address.".to_owned()
    };
    Ok(vec![certificate, next])
}

/// The SHA-256 of a PEM certificate, in pairs of hexadecimal digits as phones show it.
fn fingerprint(pem: &str) -> io::Result<String> {
    let base64: String = pem.lines().filter(|line| !line.starts_with("-----")).collect();
    let der = data_encoding::BASE64.decode(base64.as_bytes()).map_err(io::Error::other)?;
    Ok(digest(&SHA256, &der).as_ref().iter().map(|byte| format!("{byte:02X}")).collect::<Vec<_>>().join(":"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fingerprint_is_that_of_the_decoded_certificate() {
        let of_abc = fingerprint("-----BEGIN CERTIFICATE-----\nYW\nJj\n-----END CERTIFICATE-----\n").unwrap();
        assert!(of_abc.starts_with("BA:78:16:BF:") && of_abc.ends_with(":15:AD"), "{of_abc}");
        assert!(fingerprint("not base64").is_err());
    }
}
