# The tests that are too slow for every change.
name: nightly
on:
  schedule:
    - cron: "43 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # The stages of `make test-all`.
  stage:
    name: ${{ matrix.stage }}
    strategy:
      fail-fast: false
      matrix:
        stage: [quick, lint, cluster, browser, install, trials]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
          fetch-depth: 0
      - run: .ci/tools-from-images.sh
      # Ubuntu denies capabilities in user namespaces by default.
      - if: matrix.stage == 'trials'
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: make "test-$STAGE"
        env:
          STAGE: ${{ matrix.stage }}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: reports-${{ matrix.stage }}
          path: |
            .keystone/reports/*.md
            .keystone/stages/*.log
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
