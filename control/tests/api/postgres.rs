//! Connections to PostgreSQL: cancellation, TLS modes, and schemas of other releases.

use crate::helpers::{Database, Test, settings, until};
use control::{
    cli::set_up,
    store::{
        migrate::migrate,
        pg::{Db as _, Pg, column, periodic, webhooks},
    },
};
use std::{path::Path, process::Command, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
};

#[actix_web::test]
async fn migrate_accepts_a_newer_schema_but_no_gap() {
    let test = Test::start().await;
    let config = settings(&test.database.url, &test.redis.url(), &[]);
    test.database.run("INSERT INTO refinery_schema_history VALUES (9999, 'next', '2030-01-01T00:00:00Z', '1')").await;
    set_up(&config).await.unwrap();
    test.database.run("DELETE FROM refinery_schema_history WHERE version IN (20, 9999)").await;
    assert!(format!("{:#}", set_up(&config).await.unwrap_err()).contains("V20"));
    test.stop().await;
}

#[actix_web::test]
async fn migrate_waits_for_a_server_that_accepts_connections_slowly() {
    let test = Test::start().await;
    let mut url = url::Url::parse(&test.database.url).unwrap();
    url.query_pairs_mut().append_pair("options", "-c post_auth_delay=4");
    set_up(&settings(url.as_str(), &test.redis.url(), &[])).await.unwrap();
    test.stop().await;
}

#[actix_web::test]
async fn migrate_repeats_a_migration_after_a_deadlock_up_to_20_times() {
    // A sequence counts the attempts, because it is not rolled back.
    const DEADLOCKS: &str = "
        CREATE SEQUENCE attempts;
        CREATE FUNCTION deadlock() RETURNS event_trigger LANGUAGE plpgsql AS $$
        BEGIN
            PERFORM FROM pg_event_trigger_ddl_commands() WHERE object_identity = 'public.broadcasts_interrupted';
            IF FOUND AND nextval('attempts') <= 25 THEN
                RAISE deadlock_detected;
            END IF;
        END $$;
        CREATE EVENT TRIGGER deadlock ON ddl_command_end EXECUTE FUNCTION deadlock()";
    let database = Database::empty().await;
    database.run(DEADLOCKS).await;
    let url = database.url.as_str().into();

    let error = migrate(&url).await.unwrap_err();
    assert!(error.to_string().contains("stop the control-apis"), "{error:#}");
    assert_eq!(database.count("attempts WHERE last_value = 20").await, 1);
    assert_eq!(database.count("refinery_schema_history WHERE version >= 32").await, 0);

    let applied = i64::try_from(migrate(&url).await.unwrap()).unwrap();
    assert_eq!(database.count("attempts WHERE last_value = 26").await, 1);
    assert_eq!(database.count("refinery_schema_history WHERE version >= 32").await, applied);
    database.drop_it().await;
}

#[actix_web::test]
async fn only_periodic_statements_are_prepared_and_they_survive_a_migration() {
    let database = Database::empty().await;
    database.run("CREATE TABLE things AS SELECT 1::int8 AS id").await;
    let pg = Pg::new(&database.url.clone().into(), 1).unwrap();
    let count = async |sql| pg.run(sql, &[]).await.unwrap().changed;
    let select = async || pg.run("SELECT * FROM things WHERE id = $1", &[&1_i64]).await.unwrap();
    select().await;
    assert_eq!(count("SELECT 1 FROM pg_prepared_statements").await, 0);
    for _ in 0..2 {
        assert_eq!(periodic(select()).await.changed, 1);
    }
    assert_eq!(count("SELECT 1 FROM pg_prepared_statements WHERE generic_plans + custom_plans = 2").await, 1);
    assert_eq!(count("SELECT 1 WHERE current_setting('application_name') = 'keystone'").await, 1);
    database.run("ALTER TABLE things ADD size int8 DEFAULT 7").await;
    assert_eq!(periodic(select()).await.one(|row| column::<i64>(row, "size")).unwrap(), 7);
    database.drop_it().await;
}

#[actix_web::test]
async fn periodic_statements_with_a_short_timeout_are_prepared_too() {
    let test = Test::start().await;
    let pg = Pg::new(&test.database.url.clone().into(), 1).unwrap();
    periodic(webhooks::due(&pg)).await.unwrap();
    assert_eq!(pg.run("SELECT 1 FROM pg_prepared_statements", &[]).await.unwrap().changed, 1);
    test.stop().await;
}

#[actix_web::test]
async fn one_connection_is_reused_and_idle_ones_are_closed() {
    let database = Database::empty().await;
    let pg = Pg::new(&database.url.clone().into(), 2).unwrap();
    drop([pg.get().await.unwrap(), pg.get().await.unwrap()]);
    let backend = async || {
        let rows = pg.run("SELECT pg_backend_pid() AS pid", &[]).await.unwrap();
        rows.one(|row| column::<u32>(row, "pid")).unwrap()
    };
    assert_eq!(backend().await, backend().await);
    pg.close_idle(Duration::from_secs(3_600));
    assert_eq!(pg.in_use(), (0, 2));
    let held = pg.get().await.unwrap();
    pg.close_idle(Duration::ZERO);
    assert_eq!(pg.in_use(), (1, 1));
    drop(held);
    database.drop_it().await;
}

#[actix_web::test]
async fn an_abandoned_statement_is_cancelled() {
    let database = Database::empty().await;
    let pg = Pg::new(&database.url.clone().into(), 1).unwrap();
    let running = async |count| {
        let rows = "pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'";
        until("the number of running statements", async || (database.count(rows).await == count).then_some(())).await;
    };
    tokio::select! {
        result = pg.run("SELECT pg_sleep(600)", &[]) => panic!("{result:?}"),
        () = running(1) => {}
    }
    running(0).await;
    pg.ping().await.unwrap();
    database.drop_it().await;
}

#[actix_web::test]
async fn a_panic_during_a_statement_does_not_poison_the_pool() {
    let database = Database::empty().await;
    let pg = Pg::new(&database.url.clone().into(), 1).unwrap();
    let shared = pg.clone();
    let beyond_utc = time::macros::datetime!(9999-12-31 23:59:59 -5);
    let outcome = actix_web::rt::spawn(async move { shared.run("SELECT $1", &[&beyond_utc]).await }).await;
    assert!(!matches!(outcome, Ok(Ok(_))), "{outcome:?}");
    pg.ping().await.unwrap();
    database.drop_it().await;
}

#[actix_web::test]
async fn a_read_only_database_serves_reads_and_leaves_no_connection_behind() {
    let test = Test::start().await;
    let control = &test.control;
    let admin = test.database.client().await;
    let user = control.user("ann").await;
    let set_read_only = async |value| {
        let alter =
            format!("format('ALTER DATABASE %I SET default_transaction_read_only = {value}', current_database())");
        admin.batch_execute(&format!("DO $$ BEGIN EXECUTE {alter}; END $$")).await.unwrap();
    };
    let write = async || control.post("/v1/streams", Some(&user), serde_json::json!({ "title": "New" })).await;
    set_read_only("on").await;
    let others = "pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()";
    admin.batch_execute(&format!("SELECT pg_terminate_backend(pid, 10000) FROM {others}")).await.unwrap();
    until("reads work", async || (control.get("/v1/streams", Some(&user)).await.status == 200).then_some(())).await;
    write().await.is(503);
    control.get("/readyz?only=postgres", None).await.is(503);

    set_read_only("off").await;
    let mut failures = 0;
    for _ in 0..16 {
        failures += usize::from(write().await.status != 201);
    }
    assert!(failures <= 4, "each of the pool's four connections may fail once, but {failures} writes failed");
    control.get("/readyz?only=postgres", None).await.is(200);
    test.stop().await;
}

/// Writes `{name}.pem` and `{name}.key`.
pub(crate) fn certificate(folder: &Path, name: &str, options: &str) {
    let key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
    let args = format!("req -x509 {key} -subj /CN={name} -keyout {name}.key -out {name}.pem {options}");
    let output = Command::new("openssl").current_dir(folder).args(args.split_whitespace()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

/// Accepts PostgreSQL's TLS negotiation and any startup message.
async fn serve(listener: TcpListener, tls: tokio_rustls::TlsAcceptor) {
    const AUTHENTICATED_AND_READY: &[u8] = b"R\0\0\0\x08\0\0\0\0Z\0\0\0\x05I";
    loop {
        let mut socket = listener.accept().await.unwrap().0;
        socket.read_u64().await.unwrap();
        socket.write_all(b"S").await.unwrap();
        if let Ok(mut socket) = tls.accept(socket).await {
            socket.read_u32().await.unwrap();
            socket.write_all(AUTHENTICATED_AND_READY).await.unwrap();
            socket.flush().await.unwrap();
        }
    }
}

#[actix_web::test]
async fn verify_ca_checks_the_authority_but_not_the_host_name() {
    let folder = std::env::temp_dir().join(format!("keystone-tls-{}", std::process::id()));
    std::fs::create_dir_all(&folder).unwrap();
    certificate(&folder, "ca", "");
    certificate(&folder, "other", "");
    certificate(&folder, "server", "-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE");
    let tls = kit::tls::server_config(&folder.join("server.pem"), &folder.join("server.key")).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    actix_web::rt::spawn(serve(listener, Arc::new(tls).into()));
    let connect = async |mode: &str, root: &str| {
        let url = format!("postgres://u@{address}/d?sslmode={mode}&sslrootcert={}/{root}.pem", folder.display());
        kit::pg::direct(&url.into()).await.map(drop)
    };
    connect("verify-ca", "ca").await.unwrap();
    for (mode, root, advice) in [("verify-ca", "other", "private authority"), ("verify-full", "ca", "verify-ca")] {
        let error = connect(mode, root).await.unwrap_err();
        assert!(error.contains(advice), "{error}");
    }
    std::fs::remove_dir_all(folder).unwrap();
}
