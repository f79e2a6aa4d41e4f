//! The CA of `keystone up --https`. A phone that trusts it must not accept its certificates for the internet's sites.
//!
//! Caddy cannot constrain the root that it generates, but it uses one that it finds in its storage.

use crate::{
    data::{DataDir, DataError, at, write_private},
    say,
};
use ipnet::IpNet;
use openssl::{
    asn1::{Asn1Object, Asn1OctetString, Asn1Time},
    bn::{BigNum, MsbOption},
    ec::{EcGroup, EcKey},
    hash::MessageDigest,
    nid::Nid,
    pkey::{PKey, Private},
    x509::{
        X509, X509Extension, X509Name,
        extension::{BasicConstraints, ExtendedKeyUsage, KeyUsage, SubjectKeyIdentifier},
    },
};
use std::{
    fs, io,
    net::IpAddr,
    path::{Path, PathBuf},
};
use x509_cert::{
    der::{
        Decode as _, Encode as _,
        asn1::{Ia5String, OctetString},
        oid::AssociatedOid as _,
    },
    ext::pkix::{NameConstraints, constraints::name::GeneralSubtree, name::GeneralName},
};

const NAME: &str = "Keystone local CA";
const VALID_DAYS: u32 = 3_650;
const SERIAL_BITS: i32 = 127;
/// Loopback, private and link-local networks, and the shared address space that VPNs use (RFC 6598).
const NETWORKS: [&str; 9] = [
    "127.0.0.0/8",
    "10.0.0.0/8",
    "172.16.0.0/12",
    "192.168.0.0/16",
    "169.254.0.0/16",
    "100.64.0.0/10",
    "::1/128",
    "fc00::/7",
    "fe80::/10",
];
/// With their subdomains. A CA without a constraint on names could certify every name.
const DOMAINS: [&str; 2] = ["localhost", "local"];
/// Caddy's folders for its CA, and for the certificates that this has issued.
const AUTHORITY: &str = "caddy/caddy/pki/authorities/local";
const ISSUED: &str = "caddy/caddy/certificates/local";

fn networks() -> impl Iterator<Item = IpNet> {
    NETWORKS.iter().filter_map(|network| network.parse().ok())
}

pub(crate) fn certifies(address: IpAddr) -> bool {
    networks().any(|network| network.contains(&address))
}

pub(crate) fn root_certificate(data: &DataDir) -> PathBuf {
    data.join(AUTHORITY).join("root.crt")
}

/// Deletes a CA without name constraints, with its keys and certificates.
pub(crate) fn remove_unconstrained(data: &DataDir) -> Result<(), DataError> {
    let path = root_certificate(data);
    if !path.exists() || is_constrained(&fs::read(&path).map_err(at(&path))?) {
        return Ok(());
    }
    for folder in [ISSUED, AUTHORITY].map(|name| data.join(name)).iter().filter(|folder| folder.exists()) {
        fs::remove_dir_all(folder).map_err(at(folder))?;
    }
    say::note(&format!("Deleted the old \"{NAME}\", which could certify any site. Remove it from your phones."));
    Ok(())
}

/// Creates the CA unless it exists.
pub(crate) fn ensure(data: &DataDir) -> Result<(), DataError> {
    let path = root_certificate(data);
    if path.exists() {
        return Ok(());
    }
    create(&data.join(AUTHORITY), &path).map_err(|error| at(&path)(io::Error::other(error)))
}

fn create(folder: &Path, certificate: &Path) -> anyhow::Result<()> {
    let curve = EcGroup::from_curve_name(Nid::X9_62_PRIME256V1)?;
    let key = PKey::from_ec_key(EcKey::generate(&curve)?)?;
    fs::create_dir_all(folder)?;
    write_private(&folder.join("root.key"), &key.private_key_to_pem_pkcs8()?)?;
    // Last, because it marks the CA as complete.
    Ok(write_private(certificate, &self_signed(&key)?.to_pem()?)?)
}

fn is_constrained(pem: &[u8]) -> bool {
    let der = X509::from_pem(pem).and_then(|certificate| certificate.to_der()).unwrap_or_default();
    x509_cert::Certificate::from_der(&der)
        .is_ok_and(|certificate| matches!(certificate.tbs_certificate.get::<NameConstraints>(), Ok(Some(_))))
}

fn self_signed(key: &PKey<Private>) -> anyhow::Result<X509> {
    let mut name = X509Name::builder()?;
    name.append_entry_by_nid(Nid::COMMONNAME, NAME)?;
    let name = name.build();
    let mut serial = BigNum::new()?;
    serial.rand(SERIAL_BITS, MsbOption::ONE, false)?;
    let mut root = X509::builder()?;
    // X.509 v3.
    root.set_version(2)?;
    root.set_serial_number(serial.to_asn1_integer()?.as_ref())?;
    root.set_subject_name(&name)?;
    root.set_issuer_name(&name)?;
    root.set_not_before(Asn1Time::days_from_now(0)?.as_ref())?;
    root.set_not_after(Asn1Time::days_from_now(VALID_DAYS)?.as_ref())?;
    root.set_pubkey(key)?;
    // Caddy signs with an intermediate.
    root.append_extension(BasicConstraints::new().critical().ca().pathlen(1).build()?)?;
    root.append_extension(KeyUsage::new().critical().key_cert_sign().crl_sign().build()?)?;
    root.append_extension(ExtendedKeyUsage::new().server_auth().build()?)?;
    root.append_extension(SubjectKeyIdentifier::new().build(&root.x509v3_context(None, None))?)?;
    root.append_extension(name_constraints()?)?;
    root.sign(key, MessageDigest::sha256())?;
    Ok(root.build())
}

/// RFC 5280, section 4.2.1.10.
fn name_constraints() -> anyhow::Result<X509Extension> {
    let address_and_mask = |network| match network {
        IpNet::V4(network) => [network.network().octets(), network.netmask().octets()].concat(),
        IpNet::V6(network) => [network.network().octets(), network.netmask().octets()].concat(),
    };
    let addresses = networks().map(|network| OctetString::new(address_and_mask(network)).map(GeneralName::IpAddress));
    let names = DOMAINS.iter().map(|domain| Ia5String::new(domain).map(GeneralName::DnsName));
    let subtree = |base| GeneralSubtree { base, minimum: 0, maximum: None };
    let permitted = addresses.chain(names).map(|base| base.map(subtree)).collect::<Result<_, _>>()?;
    let der = NameConstraints { permitted_subtrees: Some(permitted), excluded_subtrees: None }.to_der()?;
    let id = Asn1Object::from_str(&NameConstraints::OID.to_string())?;
    Ok(X509Extension::new_from_der(&id, true, Asn1OctetString::new_from_bytes(&der)?.as_ref())?)
}
