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
        stage: [runner, unit, deploy, smoke, ui, cluster, long, check, soak, clients, builtin, browser, speech, install, manual, openapi, stores, sim, kubernetes, docs, audit, matrix, chaos, hosts, scenarios, upgrade]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
          fetch-depth: 0
      - run: .ci/tools-from-images.sh
      # Ubuntu denies capabilities in user namespaces by default.
      - if: matrix.stage == 'hosts' || matrix.stage == 'scenarios'
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: make "test-$STAGE"
        env:
          STAGE: ${{ matrix.stage }}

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
