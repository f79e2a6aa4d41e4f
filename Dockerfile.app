# One image for both services and the operator's tool; what runs is the command: control-api, edge-gateway or keystone.
# Build context: the top folder. Images are named by tag here and pinned by digest at release (.github/workflows/release.yml).

FROM rust:1.95-bookworm AS build
# libopus is built with CMake.
# hadolint ignore=DL3008
RUN apt-get update && apt-get install -y --no-install-recommends cmake && rm -rf /var/lib/apt/lists/*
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

# The edge runs ffmpeg for transcoding, slates, thumbnails and MP4s of MPEG-TS recordings. A minimal build from Debian's source takes a few MB instead
# of 500, and exposes far less code to a hostile stream. It links x264, which makes this program GPL-2.0-or-later (docs/install.md).
FROM debian:bookworm-slim AS ffmpeg
# No versions are pinned: Debian stable moves only by security fixes, and those are wanted.
# hadolint ignore=DL3003,DL3008
RUN sed -i 's/^Types: deb$/Types: deb deb-src/' /etc/apt/sources.list.d/debian.sources \
    && apt-get update \
    && apt-get install -y --no-install-recommends dpkg-dev gcc libc6-dev libdav1d-dev libx264-dev make nasm pkg-config zlib1g-dev \
    && apt-get source ffmpeg \
    && cd ffmpeg-*/ \
    && ./configure --disable-everything --disable-autodetect --disable-doc --disable-debug --disable-network --disable-ffplay --disable-ffprobe \
    --enable-gpl --enable-libx264 --enable-libdav1d --enable-zlib --enable-protocol=pipe \
    --enable-demuxer=flv,image_jpeg_pipe,image_pgm_pipe,image_png_pipe,image_webp_pipe,matroska,mov,mpegts \
    --enable-muxer=flv,image2pipe,mp4,mpegts --enable-encoder=aac,libx264,mjpeg \
    --enable-decoder=flashsv,flv,h263,h264,hevc,libdav1d,mjpeg,mpeg2video,mpeg4,pgm,png,vp6f,vp8,vp9,webp \
    --enable-decoder=aac,aac_latm,ac3,adpcm_g722,adpcm_g726,adpcm_swf,amrnb,amrwb,dca,eac3,flac,mp2,mp3,nellymoser,opus,pcm_alaw,pcm_mulaw,pcm_s16le,pcm_u8,s302m,speex \
    --enable-parser=aac,aac_latm,ac3,av1,dca,flac,h263,h264,hevc,mjpeg,mpeg4video,mpegaudio,mpegvideo,opus,png,pnm,vp8,vp9,webp \
    --enable-bsf=aac_adtstoasc,extract_extradata,vp9_superframe_split \
    --enable-filter=aformat,anull,aresample,format,loop,null,pad,scale,setpts,setsar,settb,split,trim,yadif \
    && make -j"$(nproc)" ffmpeg \
    && strip ffmpeg \
    && install -D -t /out/bin ffmpeg \
    && install -D -m 644 -t /out/share/doc/ffmpeg COPYING.GPLv2 LICENSE.md debian/copyright ../ffmpeg_*.dsc

FROM debian:bookworm-slim
# Certificates verify managed Postgres and Redis; OpenSSL is for WebRTC's handshakes. The edge loads libsrt (MPL-2.0) at startup.
# ffmpeg links x264 (GPL-2.0-or-later), dav1d (BSD-2-Clause) and zlib.
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates libdav1d6 libsrt1.5-openssl libssl3 libx264-164 zlib1g \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 10001 --user-group --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin keystone \
    # A new volume takes over who may write to the folder it covers.
    && install -d -o keystone -g keystone /recordings
COPY --from=build /out/ /usr/local/bin/
COPY --from=ffmpeg /out/ /usr/local/
# The user has no home, so the default spool is on the recordings' volume.
ENV XDG_STATE_HOME=/recordings
# A number, so that Kubernetes can see that it is not root.
USER 10001:10001
# control-api; edge-gateway: HTTP, RTMP, SRT, WebRTC
EXPOSE 8081 8082 1935 10080/udp 8000/udp 8000/tcp
# Both end within their own deadlines after SIGTERM.
STOPSIGNAL SIGTERM
CMD ["keystone", "--help"]
