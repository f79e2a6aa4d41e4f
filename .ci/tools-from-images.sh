#!/bin/sh
# Installs SRS and rclone on a CI runner from their official images. Ubuntu has no SRS, and its rclone is too old to serve S3.
set -eu
cd "$(dirname "$0")/.."

# extract IMAGE FILE [NAME]
extract() {
    container=$(docker create "$1")
    sudo docker cp --follow-link "$container:$2" "/usr/local/bin/${3:-}"
    docker rm --volumes "$container" >/dev/null
}

extract "$(sed -n 's/^ARG SRS_IMAGE=//p' Dockerfile.all)" /usr/local/srs/objs/srs
extract ossrs/srs:v5.0-r3 /usr/local/srs/objs/srs srs5
extract rclone/rclone:1.73.3 /usr/local/bin/rclone
ASAN_OPTIONS=detect_leaks=0 srs -v
rclone version
