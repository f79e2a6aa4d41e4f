//! Test support (feature `testing`): a Redis per test, the shared PostgreSQL of `make test`, and a count of panics.
//!
//! Everything here may panic, because a test cannot run without its store. nextest gives each test its own process.
use std::{
    io::{Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket},
    path::PathBuf,
    process::{Child, Command, Stdio},
    sync::{
        Once,
        atomic::{AtomicU32, Ordering},
    },
    time::{Duration, Instant},
};

/// How long a Redis may take from its start to its first PONG.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(20);
/// How often a starting Redis is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Another test may take a free port before Redis binds it, so several are tried.
const PORT_ATTEMPTS: u32 = 8;

/// The rights that docs/vms.md gives Keystone's user.
pub const REDIS_ACL: &str = "~ks:* &ks:* +@all -@dangerous +info";

/// A `redis-server` on a free loopback port, without password or persistence. It is killed on drop.
///
/// Pub/sub ignores database numbers, so each test needs its own server (about 10 ms and 5 MiB). Start it on the test's
/// own thread: the kernel kills it when the thread that started it exits.
#[derive(Debug)]
pub struct TestRedis {
    child: Option<Child>,
    port: u16,
    dir: PathBuf,
    /// The rights of a client without credentials.
    acl: &'static str,
}

impl TestRedis {
    /// Starts a server and waits for its PONG.
    ///
    /// # Panics
    /// When there is no `redis-server`, or it does not answer within 20 s.
    pub fn start() -> Self {
        Self::with_acl("~* &* +@all")
    }

    /// Starts a server whose clients have only the rights of [`REDIS_ACL`]. Dropping it fails the test if it has denied anything,
    /// because many writes are best effort, and their failure would go unnoticed.
    pub fn restricted() -> Self {
        Self::with_acl(REDIS_ACL)
    }

    fn with_acl(acl: &'static str) -> Self {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let unique = format!("keystone-redis-{}-{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let dir = std::env::temp_dir().join(unique);
        std::fs::create_dir_all(&dir).expect("the temporary folder is writable");
        let mut redis = Self { child: None, port: 0, dir, acl };
        for _ in 0..PORT_ATTEMPTS {
            redis.port = free_port();
            redis.child = Some(redis.spawn());
            if redis.wait_ready() {
                return redis;
            }
            redis.kill();
        }
        panic!("redis-server did not start; its log is {}", redis.dir.join("log").display());
    }

    /// `127.0.0.1:port`, as `REDIS_ADDR` takes it.
    pub fn addr(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// `redis://127.0.0.1:port`, as `REDIS_URL` takes it.
    pub fn url(&self) -> String {
        format!("redis://{}", self.addr())
    }

    /// Runs a command with all rights, and returns the reply in Redis's protocol.
    ///
    /// # Panics
    /// When the server does not answer, or answers with an error.
    pub fn administer(&self, command: &str) -> String {
        let exchange = || -> std::io::Result<String> {
            let mut socket = TcpStream::connect(self.addr())?;
            socket.set_read_timeout(Some(STARTUP_TIMEOUT))?;
            socket.write_all(format!("AUTH admin admin\r\n{command}\r\nQUIT\r\n").as_bytes())?;
            std::io::read_to_string(socket)
        };
        let replies = exchange().expect("Redis answers");
        let reply = replies.strip_prefix("+OK\r\n").and_then(|rest| rest.strip_suffix("+OK\r\n"));
        reply.filter(|reply| !reply.starts_with('-')).unwrap_or_else(|| panic!("{command}: {replies}")).to_owned()
    }

    /// Kills the server and loses its data, like a crash. [`TestRedis::revive`] reuses the port.
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            drop(child.kill());
            drop(child.wait());
        }
    }

    /// Starts an empty server on the same port after [`TestRedis::kill`].
    ///
    /// # Panics
    /// When it does not answer within 20 s.
    pub fn revive(&mut self) {
        self.kill();
        self.child = Some(self.spawn());
        assert!(self.wait_ready(), "redis-server did not come back on port {}", self.port);
    }

    fn spawn(&self) -> Child {
        let log = std::fs::File::create(self.dir.join("log")).expect("the folder is ours");
        let users = self.dir.join("users.acl");
        let rules = format!("user default on nopass {}\nuser admin on >admin ~* &* +@all\n", self.acl);
        std::fs::write(&users, rules).expect("the folder is ours");
        Command::new("setpriv")
            .args(["--pdeathsig", "KILL", "redis-server", "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"])
            .arg("--aclfile")
            .arg(users)
            .args(["--port", &self.port.to_string()])
            .arg("--dir")
            .arg(&self.dir)
            .stdin(Stdio::null())
            .stderr(log.try_clone().expect("a file handle can be cloned"))
            .stdout(log)
            .spawn()
            .expect("setpriv and redis-server are installed (run `make setup`)")
    }

    /// True on PONG, false when the process ended first.
    fn wait_ready(&mut self) -> bool {
        let deadline = Instant::now() + STARTUP_TIMEOUT;
        while Instant::now() < deadline {
            let child = self.child.as_mut().expect("spawned just before");
            if child.try_wait().expect("the child's status is readable").is_some() {
                return false;
            }
            if ping(self.port) {
                return true;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        false
    }
}

impl Drop for TestRedis {
    fn drop(&mut self) {
        let is_checked = self.acl == REDIS_ACL && self.child.is_some() && !std::thread::panicking();
        let denied = is_checked.then(|| self.administer("ACL LOG"));
        self.kill();
        drop(std::fs::remove_dir_all(&self.dir));
        if let Some(denied) = denied {
            assert_eq!(denied, "*0\r\n", "the manual's ACL has denied a key, channel or command");
        }
    }
}

fn ping(port: u16) -> bool {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let Ok(mut socket) = TcpStream::connect_timeout(&address, Duration::from_secs(1)) else { return false };
    let mut answer = [0; 7];
    socket.set_read_timeout(Some(Duration::from_secs(1))).is_ok()
        && socket.write_all(b"PING\r\n").is_ok()
        && socket.read_exact(&mut answer).is_ok()
        && &answer == b"+PONG\r\n"
}

/// Reserves a loopback TCP port for a server that binds with `SO_REUSEADDR`.
///
/// The port is left in TIME-WAIT for a minute, so the kernel assigns it to no other test's listener or connection.
///
/// # Panics
/// When the machine has no free port.
pub fn free_port() -> u16 {
    let reserve = || -> std::io::Result<u16> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let address = listener.local_addr()?;
        let mut client = TcpStream::connect(address)?;
        // The side that closes first enters TIME-WAIT.
        drop(listener.accept()?);
        client.read_to_end(&mut Vec::new())?;
        Ok(address.port())
    };
    reserve().expect("a free port")
}

/// The address of a [`free_port`], which refuses connections until a server binds it.
pub fn free_address() -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()))
}

/// Holds a loopback UDP port that looks closed to every sender, because its socket is connected to itself.
///
/// # Panics
/// When the machine has no free port.
pub fn closed_udp_socket() -> UdpSocket {
    let reserve = || -> std::io::Result<UdpSocket> {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        socket.connect(socket.local_addr()?)?;
        Ok(socket)
    };
    reserve().expect("a free port")
}

/// `TEST_DATABASE_URL`: a superuser URL for the PostgreSQL of `make test`. Each test clones its own database there.
///
/// # Panics
///
/// If it is not set, as in a plain `cargo nextest run`.
pub fn database_url() -> String {
    #[expect(clippy::disallowed_methods, reason = "tests have no config.rs")]
    std::env::var("TEST_DATABASE_URL").expect("TEST_DATABASE_URL is set: run `make test TEST_ARGS=NAME`")
}

static PANICS: AtomicU32 = AtomicU32::new(0);

/// Fails the test on drop if anything in this process has panicked. A service survives the panic of a task, which would go unnoticed.
#[derive(Debug)]
pub struct NoPanics(());

impl NoPanics {
    pub fn watch() -> Self {
        static HOOK: Once = Once::new();
        HOOK.call_once(|| {
            let print = std::panic::take_hook();
            std::panic::set_hook(Box::new(move |panic| {
                PANICS.fetch_add(1, Ordering::Relaxed);
                print(panic);
            }));
        });
        Self(())
    }

    /// The number of panics so far, which then no longer fail the test.
    pub fn take(&self) -> u32 {
        PANICS.swap(0, Ordering::Relaxed)
    }
}

impl Drop for NoPanics {
    fn drop(&mut self) {
        assert!(std::thread::panicking() || self.take() == 0, "a task or thread has panicked");
    }
}

/// The selectors in `rate` and `increase` of the Prometheus `rules` whose metric starts with `prefix`, but that match nothing in `scrape`.
///
/// Only equality matchers are compared.
pub fn unmatched_selectors<'a>(rules: &'a str, prefix: &str, scrape: &str) -> Vec<&'a str> {
    let arguments = rules.split("rate(").skip(1).chain(rules.split("increase(").skip(1));
    let selectors = arguments.filter_map(|rest| rest.split('[').next()).filter(|selector| selector.starts_with(prefix));
    let is_matched = |selector: &str| {
        let (name, matchers) = selector.split_once('{').unwrap_or((selector, ""));
        let is_equality = |matcher: &&str| matcher.contains("=\"") && !matcher.contains('!');
        let labels: Vec<_> = matchers.trim_end_matches('}').split(',').map(str::trim).filter(is_equality).collect();
        let mut series = scrape.lines().filter(|line| line.split(['{', ' ']).next() == Some(name));
        series.any(|line| labels.iter().all(|label| line.contains(label)))
    };
    selectors.filter(|selector| !is_matched(selector)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redis_is_up_when_start_returns_and_gone_when_dropped() {
        let mut redis = TestRedis::start();
        let port = redis.port;
        assert!(ping(port));
        redis.kill();
        assert!(!ping(port));
        redis.revive();
        assert!(ping(port));
        let dir = redis.dir.clone();
        drop(redis);
        assert!(!ping(port) && !dir.exists());
    }

    #[test]
    #[should_panic(expected = "a task or thread has panicked")]
    fn a_panic_in_another_thread_fails_the_test() {
        let _panics = NoPanics::watch();
        assert!(std::thread::spawn(|| panic!("on purpose")).join().is_err());
    }

    #[test]
    fn the_restricted_server_has_the_manuals_acl() {
        let manual = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/vms.md")).unwrap();
        assert!(manual.contains(&format!("`{REDIS_ACL}`")));
    }

    #[test]
    #[should_panic(expected = "the manual's ACL has denied")]
    fn a_key_outside_the_acl_fails_the_test() {
        let redis = TestRedis::restricted();
        let mut socket = TcpStream::connect(redis.addr()).unwrap();
        socket.write_all(b"GET other\r\nQUIT\r\n").unwrap();
        socket.read_to_end(&mut Vec::new()).unwrap();
    }
}
