#!/bin/sh
# Runs option A, then the image with everything inside, in containers (`make test-containers`): publishes by RTMP, watches by HLS and
# WebRTC, runs the doctor, ends all of it and looks for remains. Needs free ports 80, 1935, 8000, 8083 and 10080.
# It builds the images from the checkout. Without a container engine it is skipped, or fails if KEYSTONE_TEST_STRICT=1.
set -eu
cd "$(dirname "$0")/.."
python=.keystone/venv/bin/python
name=keystone-test
password=correct-horse-battery-9
work=$(mktemp -d)
publisher=''
export KEYSTONE_TOKEN=''

compose() { docker compose --project-name "$name" --env-file "$work/env" --file deploy/docker-compose.option-a.yml "$@"; }
fail() { echo "FAILED $1" >&2; exit 1; }
skip() {
    [ "${KEYSTONE_TEST_STRICT:-}" != 1 ] || fail "$1"
    echo "skipped $1"
    exit 0
}
# within SECONDS COMMAND…: repeats it until it succeeds.
within() {
    deadline=$(($(date +%s) + $1))
    shift
    until "$@" >"$work/last" 2>&1; do
        [ "$(date +%s)" -lt "$deadline" ] || fail "$*: $(tail -n 3 "$work/last")"
        sleep 0.2
    done
}
clean() {
    [ -z "$publisher" ] || kill "$publisher" 2>/dev/null || :
    compose down --volumes --timeout 30 >/dev/null 2>&1 || :
    docker rm --force --volumes "$name" >/dev/null 2>&1 || :
    docker volume rm "$name" >/dev/null 2>&1 || :
}
trap 'clean; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

api() {
    path=$1
    shift
    curl -sf "http://localhost/api/v1$path" -H "authorization: Bearer $KEYSTONE_TOKEN" -H 'content-type: application/json' "$@"
}
field() { sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p"; }
sign_in() { KEYSTONE_TOKEN=$(api /auth/login -d "{\"email\":\"$1\",\"password\":\"$2\"}" | field access_token); }

# A stream that is published by RTMP and watched.
watch() {
    made=$(api /streams -d '{"title":"Containers","visibility":"public"}')
    stream=$(echo "$made" | field id)
    ffmpeg -nostdin -loglevel error -re -f lavfi -i testsrc=size=640x360:rate=30 -c:v libx264 -preset ultrafast -tune zerolatency -g 60 \
        -pix_fmt yuv420p -f flv "rtmp://localhost/live/$stream?token=$(echo "$made" | field stream_key)" 2>"$work/publisher" &
    publisher=$!
    within 30 curl -sf "http://localhost/live/$stream.m3u8"
    [ "$(ffprobe -v error -show_entries stream=codec_name -of csv=p=0 "http://localhost/live/$stream.m3u8" | tail -n 1)" = h264 ] || fail "HLS"
    played=$("$python" tests/clients/python/aiortc_client.py play "http://localhost/rtc/v1/whep/$stream" --seconds 3)
    case $played in
    *'"frames_video": 0,'*) fail "WebRTC: $played" ;;
    esac
    kill "$publisher"
    wait "$publisher" || :
    publisher=''
    echo "$1: published by RTMP, watched by HLS and WebRTC ($played)"
}

docker info >/dev/null 2>&1 || skip "containers: there is no container engine"
docker compose version >/dev/null 2>&1 || skip "containers: Docker has no Compose"
command -v ffmpeg >/dev/null || skip "containers: there is no ffmpeg"
clean

sed '/^[A-Z_0-9]*=$/!d; /DOMAIN\|_IP=/d' deploy/.env.example | while read -r line; do
    echo "$line$(od -An -N 32 -t x1 /dev/urandom | tr -d ' \n')"
done >"$work/env"
compose up --build --no-start >"$work/images" 2>&1 || fail "the images of option A: $(tail -n 40 "$work/images")"
compose --profile migrate run --rm migrate >"$work/last" 2>&1 || fail "migrate: $(cat "$work/last")"
compose up --detach --wait >"$work/last" 2>&1 || fail "up: $(tail -n 5 "$work/last")"
printf %s "$password" | compose exec -T control-api control-api admin create --email you@example.com --password-stdin >/dev/null
within 10 sign_in you@example.com "$password"
watch "option A"
compose --profile doctor run --rm doctor >"$work/last" 2>&1 || fail "doctor: $(cat "$work/last")"
compose down --volumes >/dev/null 2>&1

docker build -f Dockerfile.all -t keystone . >"$work/images" 2>&1 || fail "the all-in-one image: $(tail -n 40 "$work/images")"
docker run --detach --name "$name" -p 80:80 -p 1935:1935 -p 8000:8000/udp -p 10080:10080/udp -v "$name:/data" keystone >/dev/null
is_up() { [ "$(docker logs "$name" 2>/dev/null | grep -c '^Keystone is up')" = "$1" ]; }
within 60 is_up 1
password=$(docker logs "$name" 2>/dev/null | sed -n 's/^administrator .*, password //p')
sign_in admin@keystone.local "$password"
watch "the image with everything inside"
docker stop "$name" >/dev/null
[ "$(docker inspect --format '{{.State.ExitCode}}' "$name")" = 0 ] || fail "it did not end by itself"
docker start "$name" >/dev/null
within 60 is_up 2
sign_in admin@keystone.local "$password"
api "/streams/$stream" >/dev/null || fail "the stream is gone after a restart"

clean
left=$(docker ps -aq --filter "name=$name"; docker volume ls -q --filter "name=$name"; docker network ls -q --filter "name=$name")
[ -z "$left" ] || fail "this is left: $left"
echo "containers: all well, nothing left"
