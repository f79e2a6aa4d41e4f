# The same commands as everybody's (tests/README.md).
name: ci
on:
  push:
    branches: [main]
  pull_request:
  # What others publish changes without a commit of ours: advisories, and what a fresh machine is given.
  schedule:
    - cron: "17 4 * * 1"

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

env:
  # The linters deny warnings, and each release of Rust adds some.
  RUSTUP_TOOLCHAIN: 1.95.0

jobs:
  prove:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - run: .ci/tools-from-images.sh
      # Ubuntu denies capabilities in user namespaces by default.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: reports
          path: .keystone/reports
          include-hidden-files: true
  # What a newcomer runs, without SRS.
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - run: make test
  # Says what the newest versions of everything would break, before somebody needs them.
  newest:
    if: github.event_name == 'schedule'
    env:
      RUSTUP_TOOLCHAIN: stable
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: rustup update stable
      - run: cargo update
      - run: npm --prefix web update --ignore-scripts
      - run: pipx run uv pip compile --upgrade --universal --python-version 3.11 --generate-hashes -o scripts/requirements.txt scripts/requirements.in
      - run: .ci/tools-from-images.sh
      # Ubuntu denies capabilities in user namespaces by default.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run
  dependencies:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - run: make setup
      - run: .keystone/venv/bin/pytest tests/lint/test_dependencies.py
        env:
          KEYSTONE_ALL: "1"
          KEYSTONE_TEST_STRICT: "1"
