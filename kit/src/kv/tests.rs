//! Real servers in the topologies of managed Redis: a primary that is demoted, Sentinel, and Cluster.

use super::*;
use crate::{
    env::Env,
    testing::{REDIS_ACL, TestRedis, free_port},
};
use std::{
    collections::BTreeSet,
    path::PathBuf,
    process::{Child, Command, Stdio},
};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::watch,
    time::{sleep, timeout},
};

const TIMEOUT: Duration = Duration::from_secs(30);

fn config(settings: &[(&str, &str)]) -> RedisConfig {
    let mut env = Env::new(settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
    let config = RedisConfig::read(&mut env);
    env.finish(config).unwrap()
}

async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let poll = async {
        while !holds().await {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TIMEOUT, poll).await.expect(what);
}

fn cli(address: &str, command: &str) -> String {
    let output =
        Command::new("redis-cli").args(["-u", &format!("redis://{address}")]).args(command.split(' ')).output();
    String::from_utf8(output.unwrap().stdout).unwrap().trim().to_owned()
}

/// A `redis-server` with a configuration file.
struct Server {
    child: Child,
    address: String,
    dir: PathBuf,
}

impl Server {
    async fn start(settings: &str, flags: &[&str]) -> Self {
        let port = free_port();
        let dir = std::env::temp_dir().join(format!("keystone-kv-{}-{port}", std::process::id()));
        std::fs::create_dir_all(&dir).unwrap();
        std::fs::write(dir.join("redis.conf"), format!("bind 127.0.0.1\nport {port}\n{settings}\n")).unwrap();
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL", "redis-server", "./redis.conf"]).args(flags);
        let child = command.current_dir(&dir).stdout(Stdio::null()).spawn().unwrap();
        let server = Self { child, address: format!("127.0.0.1:{port}"), dir };
        until("redis-server listens", async || TcpStream::connect(&server.address).await.is_ok()).await;
        server
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        drop((self.child.kill(), self.child.wait(), std::fs::remove_dir_all(&self.dir)));
    }
}

/// An address that leads new connections to `target` and leaves open ones alone, like a DNS name or a Kubernetes Service.
async fn proxy(target: watch::Receiver<String>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let target = target.borrow().clone();
            tokio::spawn(async move {
                tokio::io::copy_bidirectional(&mut client, &mut TcpStream::connect(target).await?).await
            });
        }
    });
    address
}

#[tokio::test]
async fn demoted_primary_is_unavailable_until_the_address_leads_to_the_new_one() {
    let old = TestRedis::start();
    let new = TestRedis::start();
    let target = watch::Sender::new(old.addr());
    let config = config(&[("REDIS_ADDR", &proxy(target.subscribe()).await)]);
    let kv = Redis::connect(&config).await.unwrap();
    let mut messages = kv.messages();
    kv.subscribe(vec!["c".to_owned()]).await.unwrap();

    assert_eq!(cli(&old.addr(), &format!("REPLICAOF {}", new.addr().replace(':', " "))), "OK");
    until("the demotion is noticed without any write", async || !kv.connected()).await;
    assert_eq!(kv.one(Cmd::get("a")).await, Err(KvError::Unavailable));
    assert!(Redis::check(&config).await.unwrap_err().contains("replica"));

    target.send_replace(new.addr());
    until("writes succeed", async || kv.one(Cmd::set("a", "1", None)).await.is_ok()).await;
    assert_eq!(cli(&new.addr(), "GET a"), "1");
    assert_eq!(timeout(TIMEOUT, messages.recv()).await.unwrap(), Ok(PubSubMessage::Reconnected));
    assert_eq!(cli(&new.addr(), "PUBLISH c hello"), "1");

    assert_eq!(cli(&new.addr(), &format!("REPLICAOF {}", old.addr().replace(':', " "))), "OK");
    assert_eq!(kv.one(Cmd::eval("return redis.call('DEL', KEYS[1])", "a")).await, Err(KvError::Unavailable));
}

/// Waits until the latest refusal is of this operation, and returns its cause.
async fn refusal_of(operation: &str) -> String {
    let find = || crate::refusals::recent().into_iter().find(|refusal| refusal.operation == operation);
    until(operation, async || find().is_some()).await;
    find().unwrap().cause
}

#[tokio::test]
async fn a_refusal_names_its_keys_or_channels_and_no_value() {
    let redis = TestRedis::start();
    let kv = Redis::connect(&config(&[("REDIS_ADDR", &redis.addr())])).await.unwrap();
    assert_eq!(crate::refusals::recent(), []);

    let unknown = kv.one(Cmd::on("RENAMED", "ks:a").arg("hunter2")).await.unwrap_err().to_string();
    let cause = refusal_of("RENAMED ks:a").await;
    assert!(cause.contains("unknown command") && !format!("{cause} {unknown}").contains("hunter2"), "{unknown}");

    redis.administer("CONFIG SET maxmemory 1");
    kv.run(vec![Cmd::get("ks:a"), Cmd::set("ks:b", "hunter2", None)]).await.unwrap_err();
    assert!(refusal_of("SET ks:b").await.starts_with("OOM"));
    redis.administer("CONFIG SET maxmemory 0");

    redis.administer("ACL SETUSER default resetkeys ~ks:* resetchannels");
    kv.one(Cmd::new("EVAL").arg("return 1").num(2).arg("ks:a").arg("other").arg("hunter2")).await.unwrap_err();
    assert!(refusal_of("EVAL ks:a other").await.starts_with("NOPERM"));

    let mut messages = kv.messages();
    assert!(matches!(kv.subscribe(vec!["ks:c".to_owned()]).await, Err(KvError::Refused(_))));
    assert!(refusal_of("SUBSCRIBE ks:c").await.starts_with("NOPERM"));
    redis.administer("ACL SETUSER default &ks:*");
    assert_eq!(timeout(TIMEOUT, messages.recv()).await.unwrap(), Ok(PubSubMessage::Reconnected));
    assert_eq!(kv.one(Cmd::publish("ks:c", "hello")).await, Ok(Reply::Int(1)));

    redis.administer(&format!("REPLICAOF 127.0.0.1 {}", free_port()));
    assert!(refusal_of("DEL ks:write-probe").await.starts_with("READONLY"));
}

#[tokio::test]
async fn sentinel_has_its_own_credentials() {
    let primary = Server::start("requirepass data", &[]).await;
    let monitor = format!("sentinel monitor ks {} 1\nsentinel auth-pass ks data", primary.address.replace(':', " "));
    let user = ("REDIS_SENTINEL_USERNAME", "ks");
    let password = ("REDIS_SENTINEL_PASSWORD", "watch");
    for (protection, credentials) in [
        ("", &[][..]),
        ("requirepass watch", &[password]),
        ("user default off\nuser ks on >watch allchannels +@all", &[user, password]),
    ] {
        let sentinel = Server::start(&format!("{monitor}\n{protection}"), &["--sentinel"]).await;
        let url = format!("redis-sentinel://:data@{}?sentinelServiceName=ks", sentinel.address);
        let url = [("REDIS_URL", url.as_str())];
        assert_eq!(Redis::check(&config(&url)).await.is_ok(), credentials.is_empty(), "{protection}");
        assert_eq!(Redis::check(&config(&[&url, credentials].concat())).await, Ok(()), "{protection}");
    }
    let wrong =
        Redis::check(&config(&[("REDIS_ADDR", &primary.address), ("REDIS_PASSWORD", "hunter2")])).await.unwrap_err();
    assert!(wrong.contains("WRONGPASS") && !wrong.contains("hunter2"), "{wrong}");
}

#[tokio::test]
async fn the_manuals_acl_suffices_behind_sentinel_and_in_a_cluster() {
    let user = format!("user keystone on >data {REDIS_ACL}");
    let primary = Server::start(&user, &[]).await;
    let monitor = format!("sentinel monitor ks {} 1", primary.address.replace(':', " "));
    let sentinel = Server::start(&monitor, &["--sentinel"]).await;
    let shard = Server::start(&format!("cluster-enabled yes\ncluster-port {}\n{user}", free_port()), &[]).await;
    assert_eq!(cli(&shard.address, "CLUSTER ADDSLOTSRANGE 0 16383"), "OK");
    until("the cluster has formed", async || cli(&shard.address, "CLUSTER INFO").contains("cluster_state:ok")).await;
    assert_eq!(cli(&shard.address, "CONFIG SET cluster-announce-ip 127.0.0.1"), "OK");
    // The first Sentinel is down.
    let sentinels = format!("redis-sentinel://keystone:data@127.0.0.1:{}/1?node={}", free_port(), sentinel.address);

    for (url, server) in [
        (format!("{sentinels}&sentinelServiceName=ks"), &primary),
        (format!("redis-cluster://keystone:data@{}", shard.address), &shard),
    ] {
        let config = config(&[("REDIS_URL", &url)]);
        assert_eq!(Redis::check(&config).await, Ok(()), "{url}");
        let kv = Redis::connect(&config).await.unwrap();
        kv.subscribe(vec![proto::keys::EVENTS.to_owned()]).await.unwrap();
        assert_eq!(kv.one(Cmd::publish(proto::keys::EVENTS, "hello")).await, Ok(Reply::Int(1)), "{url}");
        assert_eq!(cli(&server.address, "ACL LOG"), "", "{url}");
    }
    let unknown = config(&[("REDIS_URL", &format!("{sentinels}&sentinelServiceName=other"))]);
    assert_eq!(Redis::check(&unknown).await.unwrap_err(), "no Sentinel knows a primary of this name");
}

async fn cluster() -> Vec<Server> {
    let mut shards: Vec<Server> = Vec::new();
    for slots in ["0 5000", "5001 11000", "11001 16383"] {
        let bus = free_port();
        let shard = Server::start(&format!("cluster-enabled yes\ncluster-port {bus}"), &[]).await;
        assert_eq!(cli(&shard.address, &format!("CLUSTER ADDSLOTSRANGE {slots}")), "OK");
        for other in &shards {
            assert_eq!(cli(&other.address, &format!("CLUSTER MEET {} {bus}", shard.address.replace(':', " "))), "OK");
        }
        shards.push(shard);
    }
    let ready = |shard: &Server| cli(&shard.address, "CLUSTER INFO").contains("cluster_state:ok");
    until("the cluster has formed", async || shards.iter().all(ready)).await;
    shards
}

#[tokio::test]
async fn cluster_routes_commands_to_their_shards() {
    let shards = cluster().await;
    let kv =
        Redis::connect(&config(&[("REDIS_URL", &format!("redis-cluster://{}", shards[0].address))])).await.unwrap();
    let keys: BTreeSet<String> = (0..100).map(|number| format!("key:{number}")).collect();
    let script = "redis.call('SET', KEYS[1], 1) return KEYS[1]";
    let echoed = kv.run(keys.iter().map(|key| Cmd::eval(script, key)).collect()).await.unwrap();
    assert!(Reply::List(echoed).texts().unwrap().iter().eq(&keys));

    // The scripts that publish events count in both keys.
    assert_eq!(
        cli(&shards[0].address, &format!("CLUSTER KEYSLOT {}", proto::keys::EVENTS_NUMBER)),
        cli(&shards[0].address, &format!("CLUSTER KEYSLOT {}", proto::keys::VIEWER_EVENTS_NUMBER))
    );

    // The key `b` has slot 3300, which moves to another shard.
    let owner = cli(&shards[1].address, "CLUSTER MYID");
    for shard in &shards {
        assert_eq!(cli(&shard.address, &format!("CLUSTER SETSLOT 3300 NODE {owner}")), "OK");
    }
    kv.one(Cmd::set("b", "moved", None)).await.unwrap();

    let mut messages = kv.messages();
    kv.subscribe(vec!["a".to_owned(), "c".to_owned()]).await.unwrap();
    kv.one(Cmd::publish("c", "hello")).await.unwrap();
    let expected = PubSubMessage::Message { channel: "c".into(), payload: "hello".into() };
    assert_eq!(timeout(TIMEOUT, messages.recv()).await.unwrap(), Ok(expected));
}

/// Writes a self-signed certificate for `names` to `NAME.pem`, with its key in `NAME.key`.
fn certificate(path: &std::path::Path, names: &str) {
    let request =
        "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -addext basicConstraints=CA:FALSE";
    let mut command = Command::new("openssl");
    command.args(request.split(' ')).args(["-subj", &format!("/CN={}", path.file_name().unwrap().display())]);
    command.args(["-addext", &format!("subjectAltName={names}")]);
    command.arg("-out").arg(path.with_extension("pem")).arg("-keyout").arg(path.with_extension("key"));
    assert!(command.output().unwrap().status.success());
}

#[tokio::test]
async fn tls_cluster_member_is_verified_by_its_address_or_the_configured_name() {
    let dir = std::env::temp_dir().join(format!("keystone-kv-tls-{}", std::process::id()));
    std::fs::create_dir_all(&dir).unwrap();
    let certificates = [("name", "DNS:localhost"), ("address", "IP:127.0.0.1"), ("other", "DNS:other.example")];
    certificates.iter().for_each(|(file, names)| certificate(&dir.join(file), names));
    let trusted = certificates.map(|(file, _)| std::fs::read_to_string(dir.join(file).with_extension("pem")).unwrap());
    let ca_file = dir.join("ca.pem").display().to_string();
    std::fs::write(&ca_file, trusted.concat()).unwrap();
    let identity = |file| format!("tls-cert-file {0}.pem\ntls-key-file {0}.key", dir.join(file).display());

    let ports = [free_port(), free_port()];
    let buses = [free_port(), free_port()];
    let mut shards = Vec::new();
    for ((port, bus), slots) in ports.into_iter().zip(buses).zip(["0 8000", "8001 16383"]) {
        let tls = format!("tls-port {port}\ntls-cluster yes\ntls-auth-clients no\ntls-ca-cert-file {ca_file}");
        let shard =
            Server::start(&format!("cluster-enabled yes\ncluster-port {bus}\n{tls}\n{}", identity("name")), &[]).await;
        assert_eq!(cli(&shard.address, &format!("CLUSTER ADDSLOTSRANGE {slots}")), "OK");
        shards.push(shard);
    }
    assert_eq!(cli(&shards[0].address, &format!("CLUSTER MEET 127.0.0.1 {} {}", ports[1], buses[1])), "OK");
    let ready = |shard: &Server| cli(&shard.address, "CLUSTER INFO").contains("cluster_state:ok");
    until("the cluster has formed", async || shards.iter().all(ready)).await;

    let url = format!("rediss-cluster://localhost:{}", ports[0]);
    let config = config(&[("REDIS_URL", &url), ("REDIS_CA_FILE", &ca_file)]);
    for (file, is_valid) in [("name", true), ("address", true), ("other", false)] {
        assert_eq!(cli(&shards[1].address, &format!("CONFIG SET {}", identity(file).replace('\n', " "))), "OK");
        let result = Redis::check(&config).await;
        assert_eq!(result.is_ok(), is_valid, "{file}: {result:?}");
    }
    std::fs::remove_dir_all(dir).unwrap();
}
