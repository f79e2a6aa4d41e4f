# The tests that are too slow for every change.
name: nightly
on:
  schedule:
    - cron: "43 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  # The linters deny warnings, and each release of Rust adds some.
  RUSTUP_TOOLCHAIN: 1.95.0

jobs:
  release-check:
    name: ${{ matrix.shard }}
    strategy:
      fail-fast: false
      matrix:
        shard: [rust, slowest, browser, fuzz, python-1, python-2, python-3, python-4, trials-1, trials-2, trials-3, trials-4, trials-5, trials-6]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - run: .ci/tools-from-images.sh
      # Ubuntu denies capabilities in user namespaces by default.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: make release-check "SHARDS=$SHARD"
        env:
          SHARD: ${{ matrix.shard }}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: reports-${{ matrix.shard }}
          path: .keystone/reports
          include-hidden-files: true

  # 2,000 sequences of the access model, in four shares.
  access:
    strategy:
      fail-fast: false
      matrix:
        seed: [1, 501, 1001, 1501]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - run: .ci/tools-from-images.sh
      - run: make build-optimised
      - run: tests/access/run.py target/release --seed "$SEED" --sequences 500
        env:
          SEED: ${{ matrix.seed }}

  # The runner has Docker, kind, Helm and kubectl.
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: sudo apt-get update -q && sudo apt-get install -y -q --no-install-recommends ffmpeg
      - run: deploy/checks/kind.sh
