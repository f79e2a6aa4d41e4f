# One image for both services and the operator's tool; what runs is the command: control-api, edge-gateway or keystone.
# Build context: the top folder. Images are named by tag here and pinned by digest at release (.github/workflows/release.yml).

FROM rust:1.95-bookworm AS build
WORKDIR /src
COPY . .
# What `--version` prints; by default the version of Cargo.toml.
ARG KEYSTONE_VERSION
# Each cache outlives the build, so the programs are copied out of it.
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/src/target \
    cargo build --locked --release -p control -p edge -p keystone --bins \
    && install -D -t /out target/release/control-api target/release/edge-gateway target/release/keystone \
    && strip --strip-debug /out/*

# The edge runs ffmpeg for thumbnails and for MP4s of MPEG-TS recordings. A minimal build from Debian's source takes a few MB instead
# of 500, and exposes far less code to a hostile stream.
FROM debian:bookworm-slim AS ffmpeg
# No versions are pinned: Debian stable moves only by security fixes, and those are wanted.
# hadolint ignore=DL3003,DL3008
RUN sed -i 's/^Types: deb$/Types: deb deb-src/' /etc/apt/sources.list.d/debian.sources \
    && apt-get update \
    && apt-get install -y --no-install-recommends dpkg-dev gcc libc6-dev make pkg-config \
    && apt-get source ffmpeg \
    && cd ffmpeg-*/ \
    && ./configure --disable-everything --disable-autodetect --disable-doc --disable-debug --disable-x86asm \
    --enable-small --disable-ffplay --disable-ffprobe --enable-decoder=h264,hevc,aac --enable-parser=h264,hevc,aac \
    --enable-demuxer=mpegts,mov,flv --enable-encoder=mjpeg --enable-muxer=image2pipe,mp4,mpegts --enable-bsf=aac_adtstoasc,extract_extradata --enable-filter=scale \
    --enable-protocol=pipe \
    && make -j"$(nproc)" ffmpeg \
    && strip ffmpeg \
    && install -D -t /out ffmpeg

FROM debian:bookworm-slim
# Certificates verify managed Postgres and Redis; OpenSSL is for WebRTC's handshakes. The edge loads libsrt (MPL-2.0) at startup.
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates libsrt1.5-openssl libssl3 \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 10001 --user-group --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin keystone \
    # A new volume takes over who may write to the folder it covers.
    && install -d -o keystone -g keystone /recordings
COPY --from=build /out/ /usr/local/bin/
COPY --from=ffmpeg /out/ /usr/local/bin/
# A number, so that Kubernetes can see that it is not root.
USER 10001:10001
# control-api; edge-gateway: HTTP, RTMP, SRT, WebRTC
EXPOSE 8081 8082 1935 10080/udp 8000/udp 8000/tcp
# Both end within their own deadlines after SIGTERM.
STOPSIGNAL SIGTERM
CMD ["keystone", "--help"]
