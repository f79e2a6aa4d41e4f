# The same commands as everybody's (CONTRIBUTING.md).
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

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: .ci/run
  # `test` runs on the built-in media node. This job uses the SRS that deployments run, and fails if a test is skipped.
  srs:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: .ci/tools-from-images.sh
      - run: make test-ci
        env:
          KEYSTONE_TEST_STRICT: "1"
  # Says what the newest versions of everything would break, before somebody needs them.
  newest:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: rustup update stable
      - run: cargo update
      - run: npm --prefix web update --ignore-scripts
      - run: pipx run uv pip compile --upgrade --universal --python-version 3.11 --generate-hashes -o scripts/requirements.txt scripts/requirements.in
      - run: .ci/run
  dependencies:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: make test-audit
        env:
          KEYSTONE_TEST_STRICT: "1"
  images:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      # Builds all three images, and plays a stream from Compose and from the all-in-one image.
      - run: make test-containers
        env:
          KEYSTONE_TEST_STRICT: "1"
