//! Every setting, by topic. docs/config.md is generated from this table, and `keystone up` passes on only what it lists.

use super::{
    Fallback::{Described, Value},
    Reader, Setting, Topic,
};

#[rustfmt::skip]
pub(super) const GROUPS: &[(&str, &[Topic])] = &[
    ("Stores", &[
        Topic { title: "PostgreSQL", reader: Reader::Control, settings: &[
            Setting(&["DATABASE_URL"], Described("required"), "PostgreSQL; may be a transaction-mode pooler; with TLS the certificate is always verified, also under `sslmode=prefer` and `require`. `sslrootcert=FILE` names a private authority; with it, `sslmode=verify-ca` skips the host name check"),
            Setting(&["DATABASE_URL_DIRECT"], Described("`DATABASE_URL`"), "PostgreSQL without pooler, for migrations"),
            Setting(&["DATABASE_POOL_SIZE"], Value("16"), "maximum number of connections to PostgreSQL per process"),
        ] },
        Topic { title: "Redis", reader: Reader::Both, settings: &[
            Setting(&["REDIS_URL"], Described("none"), "`redis://`, `rediss://` (TLS), `redis-sentinel://` or `redis-cluster://`; overrides `REDIS_ADDR`"),
            Setting(&["REDIS_CA_FILE"], Described("the system's root certificates"), "PEM file of the private authority that signed Redis's certificate"),
            Setting(&["REDIS_ADDR"], Value("127.0.0.1:6379"), "host:port"),
            Setting(&["REDIS_PASSWORD"], Described("none"), "also used for a URL that names no password"),
            Setting(&["REDIS_SENTINEL_PASSWORD", "REDIS_SENTINEL_USERNAME"], Described("none"), "credentials of the Sentinels themselves, if they require any; those in `REDIS_URL` are for the primary"),
        ] },
        Topic { title: "Retention", reader: Reader::Control, settings: &[
            Setting(&["RECORDING_DAYS"], Described("never"), "days after which recordings expire, unless they are kept or their stream has its own retention"),
            Setting(&["RECORDING_GRACE_HOURS"], Value("72"), "hours for which an expired recording is hidden and can be restored, before it is erased. 0 erases it at once"),
            Setting(&["RECORDING_ROLLOVER_SECONDS"], Value("43200"), "length at which a recording ends and the next one starts"),
            Setting(&["RECORDING_SOURCE_ROLLOVER_SECONDS"], Value("3600"), "the same for streams with an always-on source"),
            Setting(&["VIEW_DAYS"], Value("30"), "days to keep [views and attendance](views.md), which include addresses and names; `0` stores none"),
            Setting(&["AUDIT_DAYS"], Described("unlimited"), "days to keep audit log entries"),
            Setting(&["BROADCAST_DAYS"], Described("unlimited"), "days to keep ended broadcasts"),
            Setting(&["DELETED_STREAM_DAYS"], Described("unlimited"), "days to keep the ids of deleted streams, which cannot be reused meanwhile"),
            Setting(&["SAMPLE_DAYS"], Value("30"), "days to keep viewer and bitrate history"),
            Setting(&["EVENT_DAYS"], Value("30"), "days to keep webhook events and their deliveries"),
            Setting(&["TOKEN_DAYS"], Value("30"), "days to keep expired tokens and stream keys"),
        ] },
    ]),
    ("Addresses", &[
        Topic { title: "Public URLs", reader: Reader::Control, settings: &[
            Setting(&["HLS_BASE_URL"], Described("`EDGE_BASE_URL`"), "public origin of HLS and HTTP-FLV, such as a [CDN](cdn.md)"),
            Setting(&["RTMP_BASE_URL"], Described("from the request's host"), "`rtmp://host[:port]` shown to publishers"),
            Setting(&["SRT_BASE_URL"], Described("from the request's host"), "`srt://host:port` shown to publishers"),
        ] },
        Topic { title: "Cluster secret, origin and proxies", reader: Reader::Both, settings: &[
            Setting(&["EDGE_SECRET", "EDGE_SECRET_PREVIOUS"], Described("created by `control-api migrate`, read from Redis"), "the cluster secret (tickets, session URLs), at least 16 bytes; set it only if edges must not read it from Redis, then on every edge and control-api"),
            Setting(&["EDGE_BASE_URL"], Described("from the request"), "public origin of WHIP, WHEP and playback, without `/rtc`"),
            Setting(&["TRUSTED_PROXIES"], Described("loopback"), "comma list of addresses and networks whose `X-Forwarded-For` is trusted, and on RTMP whose PROXY header (version 2)"),
        ] },
        Topic { title: "API server", reader: Reader::Control, settings: &[
            Setting(&["CONTROL_LISTEN"], Value("0.0.0.0:8081"), "HTTP"),
            Setting(&["CONTROL_WORKERS"], Described("one per core"), "HTTP worker threads; also the number of passwords hashed at once"),
            Setting(&["CONTROL_ADVERTISE_URL"], Described("from the listen address"), "where edges reach this process"),
            Setting(&["PUBLIC_API_PATH"], Value("/api"), "path under which a proxy serves the API; used for cookies and OpenAPI"),
            Setting(&["CONTROL_API_CORS_ORIGINS"], Described("none"), "comma list of origins"),
        ] },
        Topic { title: "HTTP and discovery", reader: Reader::Edge, settings: &[
            Setting(&["SRS_UPSTREAM"], Described("the nodes enrolled at control-api"), "static list of media nodes, in addition to the enrolled ones; its addresses, weights and zones take precedence: `http://host:1985[?id=&rtmp=&http=&rtc=&srt=&srt_encrypted=&weight=&zone=&region=][,…]`; without `id` the edge reads it from the node; `weight` 1 to 100"),
            Setting(&["CONTROL_API_URL"], Described("found in Redis"), "comma list of control-api addresses"),
            Setting(&["EDGE_LISTEN"], Value("0.0.0.0:8082"), "HTTP"),
            Setting(&["EDGE_ADVERTISE_URL"], Described("from the listen address"), "where control-api and the other edges reach this process; not a load balancer"),
        ] },
    ]),
    ("Users", &[
        Topic { title: "Accounts and sign-in", reader: Reader::Control, settings: &[
            Setting(&["JWT_SECRET"], Described("required, ≥ 32 bytes"), "signs users' access tokens and encrypts keys in PostgreSQL"),
            Setting(&["JWT_SECRET_PREVIOUS"], Described("none"), "the old secret, still accepted during a rotation"),
            Setting(&["REGISTRATION"], Described("`open`, but `closed` in a [new public installation](operations.md#registration)"), "`closed`: only admins create accounts (`keystone users add`, or on the page under Admin, Users)"),
            Setting(&["OIDC_ISSUER", "OIDC_CLIENT_ID", "OIDC_CLIENT_SECRET"], Described("none"), "[your company's login](company-login.md): the provider's URL, and what it gave this installation"),
            Setting(&["OIDC_ADMIN_GROUP"], Described("roles are set on the page"), "the group whose members are administrators"),
            Setting(&["OIDC_ALLOWED_DOMAINS"], Described("all"), "comma list of email domains that may sign in by SSO"),
            Setting(&["OIDC_REQUIRED_GROUP"], Described("none"), "only members of this group may sign in by SSO"),
            Setting(&["OIDC_TRUST_EMAIL"], Value("false"), "`true`: every address from the provider [counts as verified](company-login.md#verified-addresses); only if its users cannot choose their own"),
            Setting(&["OIDC_WATCH_ONLY"], Value("false"), "`true`: accounts that SSO creates can only watch"),
            Setting(&["OIDC_GROUPS_CLAIM"], Value("groups"), "the claim that lists groups, or a path like `realm_access.roles`"),
            Setting(&["OIDC_SCOPES"], Value("openid email profile"), "scopes requested from the provider"),
        ] },
        Topic { title: "Mail", reader: Reader::Control, settings: &[
            Setting(&["SMTP_URL"], Described("none"), "the server that [sends invitations and password reset links](mail.md): `smtp://user:password@host` (STARTTLS, port 587) or `smtps://…` (TLS, port 465)"),
            Setting(&["SMTP_FROM"], Described("`SITE_NAME`, and `noreply@` the host of `SITE_URL`"), "the sender, like `Acme Live <live@example.com>`"),
            Setting(&["SMTP_CA_FILE"], Described("the system's root certificates"), "PEM file of the private authority that signed the mail server's certificate, or of that certificate itself"),
            Setting(&["SITE_URL"], Described("`EDGE_BASE_URL`"), "public origin of the web UI, with its port: for links, the SSO redirect URI and the mail greeting. Mail needs one of the two"),
        ] },
        Topic { title: "Access control", reader: Reader::Edge, settings: &[
            Setting(&["EDGE_AUTH"], Value("token"), "`open` admits everybody, and logs a warning: for clients written for SRS ([srs.md](srs.md#use-an-edge-in-place-of-srs))"),
            Setting(&["TOKEN_ISSUERS"], Described("none"), "JSON list of [services of yours whose tokens](api.md#tokens-of-your-own-issuer) admit publishers and viewers"),
            Setting(&["EDGE_RATE_LIMIT"], Value("50:200"), "requests of each kind from one address: sustained per second, and burst; publishing gets a fifth; `off` for load tests"),
            Setting(&["EDGE_VIEWER_RATE_LIMIT"], Described("`500:10000`, or a changed `EDGE_RATE_LIMIT`"), "replaces it, at each edge, for viewers who have a valid token or need none"),
            Setting(&["OUTPUT_NETWORKS"], Described("none"), "comma list of private networks that streams may be [sent to](restreaming.md) as to other platforms"),
            Setting(&["SOURCE_NETWORKS"], Described("none"), "comma list of private networks from which [sources](camera.md) may be pulled"),
            Setting(&["EDGE_HOOKS_FROM"], Described("loopback and private networks"), "comma list of addresses and networks that may call `/v1/hooks/…` and `/api/v1/srs/register`; others get 404. control-api must trust the edges (`TRUSTED_PROXIES`) to see the nodes' own addresses"),
            Setting(&["EDGE_METRICS_FROM"], Described("loopback and private networks"), "comma list of addresses and networks that may read `/metrics`; others get 404"),
            Setting(&["EDGE_CORS_ORIGINS"], Value("*"), "comma list of origins"),
        ] },
        Topic { title: "Quotas", reader: Reader::Control, settings: &[
            Setting(&["QUOTA_STORAGE_GB"], Described("unlimited"), "[quota](operations.md#quotas) per account: recordings and images, in whole GB (10⁹ bytes)"),
            Setting(&["QUOTA_LIVE_STREAMS"], Described("unlimited"), "streams that an account may have live at once"),
            Setting(&["QUOTA_INGEST_KBPS"], Described("unlimited"), "kbit/s of an account's live streams together"),
            Setting(&["QUOTA_RESTREAMS"], Described("unlimited"), "enabled restreams per account"),
            Setting(&["QUOTA_TRANSCODED_STREAMS"], Described("unlimited"), "streams of an account whose video is transcoded at once"),
        ] },
        Topic { title: "Branding", reader: Reader::Control, settings: &[
            Setting(&["SITE_NAME"], Value("Keystone"), "the page's name"),
            Setting(&["SITE_COLOR"], Described("none"), "color of the page's buttons and links, like `#0c6f66`"),
            Setting(&["SITE_LOGO"], Described("none"), "path of the page's logo: `.svg`, `.png` or `.webp`, 256 kB at most"),
            Setting(&["SITE_PANEL_URL"], Described("none"), "a page of yours beside the player, such as a chat: `https://…` or a path like `/chat`. It is opened with `?stream=` and, for a viewer who is signed in, `viewer=` (account id) and `name=`; anybody can write these, so do not take them as proof"),
        ] },
    ]),
    ("Media", &[
        Topic { title: "Streams and webhooks", reader: Reader::Control, settings: &[
            Setting(&["RECONNECT_WINDOW_SECONDS"], Value("20"), "how long a broadcast, its recording and its restreams wait for a lost encoder, 0 to 300; 0 ends the broadcast at once ([reconnects](reconnect.md))"),
            Setting(&["SOURCES_FOR_USERS"], Value("false"), "`true`: owners may set their streams' [sources](camera.md), and not only administrators"),
            Setting(&["DEFAULT_LATENCY"], Value("low"), "the [HLS latency](hls.md#latency) of streams without their own: `low`, `mobile` or `standard`"),
            Setting(&["DEFAULT_VIDEO"], Described("`original`, but `h264` in an installation from before 0.4"), "the video that streams record unless they have their own setting: the encoder's `original`, or `h264`"),
            Setting(&["DEFAULT_LADDER"], Value("none"), "the [ladder](api.md#ladders) of streams without their own, such as `720p,480p,240p`"),
            Setting(&["WEBHOOK_NETWORKS"], Described("none"), "comma list of private networks that administrators' [webhooks](webhooks.md#private-networks) may be sent to"),
            Setting(&["WEBHOOK_NETWORKS_FOR_USERS"], Described("none"), "the same for ordinary accounts, which also need it for the server's own public addresses"),
            Setting(&["OPEN_STREAMS_OWNER"], Described("none"), "email of the account that owns streams created by publishers of an edge with `EDGE_AUTH=open`; without it, those can publish existing streams only"),
        ] },
        Topic { title: "WebRTC", reader: Reader::Edge, settings: &[
            Setting(&["EDGE_RTC_LISTEN"], Value("0.0.0.0:8000"), "WebRTC, UDP and TCP ([webrtc.md](webrtc.md)); a wildcard address accepts IPv4 and IPv6"),
            Setting(&["WEBRTC_PUBLIC_ADDR"], Described("the listen address, or this machine's own for a wildcard"), "comma list of `ip[:port]` for WebRTC answers: needed behind NAT or a load balancer, or with several addresses"),
            Setting(&["WEBRTC_TCP"], Value("on"), "`off`: no ICE-TCP, for a port that is open for UDP only"),
            Setting(&["WEBRTC_TCP_LISTEN"], Described("`EDGE_RTC_LISTEN`"), "another address for ICE-TCP, such as `203.0.113.8:443` ([only port 443](webrtc.md#only-port-443))"),
            Setting(&["WEBRTC_TCP_PUBLIC_ADDR"], Described("the address of `WEBRTC_TCP_LISTEN`, or else `WEBRTC_PUBLIC_ADDR`"), "comma list of `ip[:port]` for the TCP candidates"),
            Setting(&["TURN_URLS", "TURN_SECRET"], Described("none"), "comma list of up to 8 `turns:` or `turn:` URIs, and coturn's `static-auth-secret` of at least 16 bytes"),
        ] },
        Topic { title: "RTMP and SRT", reader: Reader::Edge, settings: &[
            Setting(&["EDGE_RTMP_LISTEN"], Value("0.0.0.0:1935"), "RTMP ([rtmp.md](rtmp.md)); `off`. Here and for SRT and RTMPS, a wildcard address accepts IPv4 and IPv6"),
            Setting(&["EDGE_SRT_LISTEN"], Value("0.0.0.0:10080"), "SRT, UDP ([srt.md](srt.md)), which needs libsrt 1.5; `off`"),
            Setting(&["EDGE_SRT_PASSPHRASE"], Described("none"), "10 to 79 bytes; for [encrypted SRT](srt.md#encryption) clients of streams that have no passphrase of their own. Use the same on every edge"),
            Setting(&["EDGE_SRT_REQUIRE_ENCRYPTION"], Value("false"), "`true` refuses unencrypted SRT clients"),
            Setting(&["RTMP_TLS_CERT", "RTMP_TLS_KEY"], Described("none"), "paths of PEM files, certificate chain and private key: RTMP with TLS"),
            Setting(&["EDGE_RTMPS_LISTEN"], Described("`0.0.0.0:1936` with a certificate"), "RTMP with TLS; `off`"),
        ] },
        Topic { title: "HLS", reader: Reader::Edge, settings: &[
            Setting(&["EDGE_HLS_CACHE"], Value("256"), "MiB of memory for the HLS windows of all streams, 32 to 65536. Each stream keeps 6 s regardless, and a recorded one 16 s ([limits](hls.md#limits))"),
            Setting(&["EDGE_HLS_BLOCKED_MAX"], Value("20000"), "HLS requests that may wait for a future part or playlist, up to two per viewer; more get 503 `edge-full`. The last quarter is reserved for addresses with fewer than 16"),
            Setting(&["EDGE_HLS_CDN"], Value("false"), "`true`: anonymous viewers of public and unlisted streams share cacheable playlists, and are not counted ([cdn.md](cdn.md))"),
        ] },
        Topic { title: "Transcoding", reader: Reader::Edge, settings: &[
            Setting(&["EDGE_FFMPEG"], Value("ffmpeg"), "the program that transcodes, and makes thumbnails and downloads of MPEG-TS recordings, or `off`. It has [limits](transcoding.md#limits-of-ffmpeg), and inherits few variables"),
            Setting(&["EDGE_TRANSCODE_CORES"], Described("half of the cores"), "the budget for [transcoding](transcoding.md#capacity), such as `6` or `0.5`, or `off`"),
            Setting(&["EDGE_TRANSCODE_ENCODER"], Value("libx264"), "ffmpeg's H.264 [encoder](transcoding.md#encoders)"),
        ] },
        Topic { title: "Recording store", reader: Reader::Both, settings: &[
            Setting(&["RECORDINGS_URL"], Value("off"), "where [recordings](recordings.md) are stored: `file:///folder`, `s3://bucket/path`, `gs://bucket/path` or `az://container/path`. Edges read the store's credentials from variables that begin with `AWS_`, `GOOGLE_` or `AZURE_`"),
        ] },
        Topic { title: "Recording spool", reader: Reader::Edge, settings: &[
            Setting(&["RECORDINGS_SPOOL"], Value("/tmp/keystone-recordings"), "folder where segments are written before they are uploaded; keep it on a persistent volume"),
            Setting(&["RECORDINGS_MIN_FREE_MB"], Described("1024, or a tenth of a smaller disk"), "recordings stop when the disk of the spool or of a `file://` store has less free space"),
        ] },
    ]),
    ("Cluster", &[
        Topic { title: "Node enrollment", reader: Reader::Control, settings: &[
            Setting(&["NODES_BOOTSTRAP"], Described("empty"), "`id:secret[,…]`: media nodes enrolled from the start"),
            Setting(&["NODES_SRT_ENCRYPTED"], Described("none"), "comma list of ids of `NODES_BOOTSTRAP` whose SRT port has a passphrase, for the [deprecated relay](srt.md#the-deprecated-relay)"),
            Setting(&["NODES_CIDR"], Described("loopback and private networks (RFC 1918, RFC 4193)"), "comma list of networks for media nodes whose addresses come from their heartbeats (`NODES_BOOTSTRAP`, or enrolled without `at`); heartbeats from elsewhere are refused"),
            Setting(&["ALLOW_UNKNOWN_SRS"], Value("0"), "`1`: SRS of an untested major version may join"),
        ] },
        Topic { title: "Zones and regions", reader: Reader::Edge, settings: &[
            Setting(&["EDGE_ZONE"], Described("no preference"), "new streams prefer nodes of this zone, and only its edges pull the [sources](camera.md) that name it"),
            Setting(&["EDGE_REGION"], Described("none"), "its [region](hosting.md#regions): publishers get a node there, and streams of other regions arrive through a relay"),
            Setting(&["EDGE_REGION_LISTEN"], Described("`0.0.0.0:10081` with a region"), "the UDP address on which an edge with a region sends streams to other regions"),
        ] },
        Topic { title: "Capacity and draining", reader: Reader::Edge, settings: &[
            Setting(&["EDGE_DRAIN_SECONDS"], Value("5"), "the shortest [drain](operations.md#drain-an-edge), in which load balancers notice that the edge is not ready; at most 600"),
            Setting(&["EDGE_DRAIN_DEADLINE_SECONDS"], Value("0"), "how long after SIGTERM an edge may wait for its sessions to leave, while another edge is ready; at most 604800"),
            Setting(&["EDGE_CPU_LIMIT"], Value("85"), "percent of the edge's cores or CPU quota at which it [turns new viewers away](operations.md#edge-capacity); a number of cores, such as `1.5cores`; or `off`"),
            Setting(&["EDGE_BANDWIDTH_LIMIT"], Value("off"), "Mbit/s to viewers at which it turns new ones away"),
            Setting(&["EDGE_SOCKET_BUFFER"], Value("off"), "Limit on each buffer of a UDP media socket, 65536 to 16777216 bytes. `212992` reproduces the kernel defaults of Debian 12"),
            Setting(&["EDGE_BUFFER_MEMORY"], Value("512"), "MiB of memory for the media buffers of all streams, 16 to 65536 ([buffer memory](rtmp.md#buffer-memory))"),
        ] },
        Topic { title: "Logs and traces", reader: Reader::Both, settings: &[
            Setting(&["LOG_FORMAT"], Value("json"), "`json` or `text`"),
            Setting(&["RUST_LOG"], Described("warnings, and Keystone's own `info` messages"), "log filter"),
            Setting(&["OTEL_EXPORTER_OTLP_ENDPOINT"], Described("off"), "collector for traces of sessions, by OTLP over HTTP with JSON: `http://collector:4318`. The trace id is the session id in hexadecimal, and covers the POST at an edge, the reservation and the hooks"),
            Setting(&["OTEL_EXPORTER_OTLP_HEADERS"], Described("none"), "sent to the collector, `name=value[,…]`, values percent-encoded: hosted collectors expect their key there"),
            Setting(&["OTEL_TRACES_SAMPLER_ARG"], Value("1"), "share of the sessions that are traced, 0 to 1"),
        ] },
    ]),
    ("Command line", &[
        Topic { title: "Public server", reader: Reader::Cli, settings: &[
            Setting(&["KEYSTONE_DOMAIN"], Described("HTTP under every name"), "the public name of `keystone up --public` on [one server](server.md)"),
            Setting(&["KEYSTONE_HTTP_LISTEN"], Described("ports 80 and 443"), "address and port for plain HTTP [behind your reverse proxy](server.md#behind-a-reverse-proxy)"),
            Setting(&["HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY"], Described("none"), "the [proxy for outgoing requests](server.md#outgoing-proxy), and the hosts that bypass it"),
            Setting(&["KEYSTONE_TLS_CERT", "KEYSTONE_TLS_KEY"], Described("Caddy obtains one"), "PEM files with [your own certificate](server.md#your-own-certificate) for `KEYSTONE_DOMAIN`, followed by its intermediates, and with its unencrypted key"),
            Setting(&["PUBLIC_IP"], Described("this machine's own"), "the address at which clients reach port 8000 of `keystone up --public`"),
        ] },
        Topic { title: "Programs and data", reader: Reader::Cli, settings: &[
            Setting(&["KEYSTONE_MEDIA"], Value("auto"), "`srs`, `builtin`, or `auto`: real SRS when there is one, else the built-in node"),
            Setting(&["SRS_BIN"], Described("`srs` on the PATH"), "the SRS to run"),
            Setting(&["KEYSTONE_BIN_DIR"], Described("beside the running program"), "where `control-api`, `edge-gateway` and `keystone-dev` are"),
            Setting(&["SRS_LOG_LEVEL"], Described("of SRS's configuration"), "passed on to SRS: `trace`, `warn` or `error`. The first two log every hook"),
            Setting(&["XDG_DATA_HOME"], Value("~/.local/share"), "outside a checkout, `keystone up` keeps its data in `keystone/` below it ([installation](install.md#data-directory))"),
            Setting(&["DEVNODE_HOOK_URL", "DEVNODE_HEARTBEAT_URL"], Described("none"), "hook and heartbeat URLs of `keystone-dev devnode`; they contain the node's secret"),
        ] },
        Topic { title: "Operator commands", reader: Reader::Cli, settings: &[
            Setting(&["KEYSTONE_API"], Described("from `admin.json` of `keystone up`"), "URL of the cluster for the operator's commands, with or without `/api`"),
            Setting(&["KEYSTONE_LOCAL_TOKEN"], Described("random at each start"), "`keystone up` sets this for its control-apis, as the credential for [local administration](operations.md#local-administration). Do not set it yourself"),
            Setting(&["KEYSTONE_TOKEN"], Described("the sign-in of `keystone login`, or `admin.json`"), "an administrator's access token for the operator's commands"),
            Setting(&["KEYSTONE_PROFILE"], Value("default"), "which sign-in of `keystone login` they use"),
            Setting(&["XDG_CONFIG_HOME"], Value("~/.config"), "where `keystone login` keeps sign-ins, in `keystone/`"),
        ] },
    ]),
];
