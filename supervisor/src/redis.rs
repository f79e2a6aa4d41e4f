//! Redis as a private child: append-only file, password, 127.0.0.1 only.

use crate::{
    child::Spec,
    data::{DataError, at, write_private},
    ready::{CHECK_TIMEOUT, Ready, ask_redis},
    users::RunAs,
};
use std::{
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
};

#[derive(Clone)]
pub struct Redis {
    /// `redis-server`.
    pub program: PathBuf,
    /// Its folder. `user` must be able to traverse all its ancestors.
    pub dir: PathBuf,
    pub user: RunAs,
    /// TCP port on 127.0.0.1.
    pub port: u16,
    pub password: String,
}

proto::debug_fields!(Redis { dir, port });

impl Redis {
    /// Writes its configuration to a file, because every user of the machine could read arguments.
    pub fn prepare(&self) -> Result<(), DataError> {
        self.user.make_dir(&self.dir).map_err(at(&self.dir))?;
        let file = self.dir.join("redis.conf");
        write_private(&file, configuration(self.port, &self.password).as_bytes())?;
        self.user.own(&file).map_err(at(&file))
    }

    /// The server's process specification, derived from `base`. The configuration's paths are relative to its folder.
    pub fn spec(&self, base: Spec) -> Spec {
        Spec {
            program: self.program.clone(),
            args: vec!["redis.conf".into()],
            dir: self.dir.clone(),
            user: self.user.clone(),
            ready: Ready::Redis { address: self.address(), password: self.password.clone() },
            ..base
        }
    }

    pub fn address(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.port).into()
    }

    /// Deletes the previous run's membership. It lists that run's node instances as up, and publishers that are placed on them are refused.
    pub async fn delete_membership(&self) -> Result<(), String> {
        let command = format!("DEL {}", proto::keys::MEMBERS);
        let reply = tokio::time::timeout(CHECK_TIMEOUT, ask_redis(self.address(), &self.password, &command)).await;
        let reply = reply.map_err(|_| format!("no answer in {CHECK_TIMEOUT:?}"))??;
        if reply.starts_with(':') { Ok(()) } else { Err(format!("it answered {reply:?}")) }
    }
}

/// Its whole configuration. `password` is URL-safe text. `hz` only paces housekeeping: a key that has expired is never returned.
fn configuration(port: u16, password: &str) -> String {
    format!(
        "bind 127.0.0.1\nport {port}\nrequirepass {password}\ndir .\nappendonly yes\nappendfsync everysec\nsave \"\"\n\
         hz 2\ndaemonize no\nsupervised no\npidfile \"\"\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_configuration_listens_on_loopback_with_a_password_and_a_file() {
        let text = configuration(63790, "pw");
        for line in ["bind 127.0.0.1", "port 63790", "requirepass pw", "appendonly yes"] {
            assert!(text.lines().any(|l| l == line), "{line}");
        }
    }
}
