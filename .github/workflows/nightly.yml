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
        stage: [runner, unit, deploy, cluster, ui, check, soak, clients, builtin, browser, install, openapi, stores, sim, docs, audit, matrix, chaos]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: .ci/tools-from-images.sh
      - run: make "test-$STAGE"
        env:
          STAGE: ${{ matrix.stage }}
