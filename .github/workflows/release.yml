# A tag v1.2.3 makes a release with the Debian package keystone-live, an archive, checksums and images, each for amd64 and arm64. All are signed with
# the workflow's own identity (no key to keep). The repository's secret REGISTRY says where images go (default: ghcr.io).
# Verify an image:  cosign verify --certificate-identity-regexp '/release.yml@refs/tags/v' --certificate-oidc-issuer
#                   https://token.actions.githubusercontent.com IMAGE@DIGEST
# Verify a package: the same with `verify-blob --bundle FILE.sigstore.json FILE`.
name: release
on:
  push:
    tags: ["v*.*.*"]

permissions: {}

env:
  TAG: ${{ github.ref_name }}

jobs:
  draft:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    permissions:
      contents: write # the release
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - name: the tag is the version of Cargo.toml
        run: grep -qx "version = \"${TAG#v}\"" Cargo.toml
      - run: gh release create "$TAG" --draft --verify-tag --title "$TAG" --notes-file CHANGELOG.md web/openapi.json
        env:
          GH_TOKEN: ${{ github.token }}

  packages:
    needs: draft
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    permissions:
      contents: write # files of the release
      id-token: write # signatures
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      # In the oldest Debian that is to install them.
      - run: docker run --rm -v "$PWD:/src" -w /src rust:1.95-bookworm sh -c 'scripts/setup.sh test base && scripts/setup.sh demo tools && scripts/package.sh packages'
      - run: sudo chown -R "$(id -u)" packages
      - name: the package is keystone-live at the tag's version
        run: test "$(dpkg-deb --show --showformat '${Package} ${Version}' packages/*.deb)" = "keystone-live ${TAG#v}"
      - uses: sigstore/cosign-installer@d58896d6a1865668819e1d91763c7751a165e159 # v3.9.2
      - run: for file in packages/*; do cosign sign-blob --yes --bundle "$file.sigstore.json" "$file"; done
      - run: gh release upload "$TAG" packages/*
        env:
          GH_TOKEN: ${{ github.token }}

  images:
    needs: draft
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, arch: amd64 }
          - { runner: ubuntu-24.04-arm, arch: arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    permissions:
      contents: read
      packages: write # the images
    env:
      IMAGES: ${{ secrets.REGISTRY || 'ghcr.io' }}/${{ github.repository }}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: docker/setup-buildx-action@e468171a9de216ec08956ac3ada2f0791b6bd435 # v3.11.1
      - uses: docker/login-action@184bdaa0721073962dff0199f1fb9940f07167d1 # v3.5.0
        with:
          registry: ${{ secrets.REGISTRY || 'ghcr.io' }}
          username: ${{ github.actor }}
          password: ${{ github.token }}
      # The third is made from the first two.
      - name: build and push app, web and all
        run: |
          IMAGES=${IMAGES,,} # image names must be lower case
          build() {
            name=$1
            shift
            docker buildx build --push --no-cache --provenance mode=max --sbom true -t "$IMAGES/$name:$TAG-$ARCH" "$@"
          }
          build app -f Dockerfile.app --build-arg "KEYSTONE_VERSION=${TAG#v} ($(git rev-parse --short HEAD))" .
          build web --build-context docs=docs web
          build all -f Dockerfile.all --build-arg "KEYSTONE_IMAGE=$IMAGES/app:$TAG-$ARCH" --build-arg "KEYSTONE_WEB_IMAGE=$IMAGES/web:$TAG-$ARCH" .
        env:
          ARCH: ${{ matrix.arch }}

  publish:
    needs: [packages, images]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write # the release
      packages: write # the images of both processors under one name
      id-token: write # signatures
    env:
      IMAGES: ${{ secrets.REGISTRY || 'ghcr.io' }}/${{ github.repository }}
    steps:
      - uses: docker/login-action@184bdaa0721073962dff0199f1fb9940f07167d1 # v3.5.0
        with:
          registry: ${{ secrets.REGISTRY || 'ghcr.io' }}
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - uses: sigstore/cosign-installer@d58896d6a1865668819e1d91763c7751a165e159 # v3.9.2
      - name: one image for both processors, signed by its digest, which deploy/.env and the overlay of production take
        run: |
          IMAGES=${IMAGES,,}
          for name in app web all; do
            docker buildx imagetools create -t "$IMAGES/$name:$TAG" -t "$IMAGES/$name:${TAG#v}" "$IMAGES/$name:$TAG-amd64" "$IMAGES/$name:$TAG-arm64"
            digest=$(docker buildx imagetools inspect --format '{{json .Manifest}}' "$IMAGES/$name:$TAG" | jq -er .digest)
            cosign sign --yes "$IMAGES/$name@$digest"
            echo "$name@$digest" >>"$GITHUB_STEP_SUMMARY"
          done
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - name: the Compose files and the Helm chart, with these images
        run: |
          scripts/bundle.sh "${IMAGES,,}" packages
          for file in packages/*; do cosign sign-blob --yes --bundle "$file.sigstore.json" "$file"; done
          gh release upload "$TAG" packages/*
        env:
          GH_TOKEN: ${{ github.token }}
      - run: gh release edit "$TAG" --draft=false
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
