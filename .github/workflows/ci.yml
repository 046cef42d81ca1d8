# Runs the gate, .ci/run, for every push and pull request. `.ci/long workflow` checks this file with
# actionlint. It has not run on GitHub yet.
name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true
jobs:
  gate:
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      # Some tests make network and mount namespaces, and some leave processes for init to collect.
      options: --privileged --init
    timeout-minutes: 90
    steps:
      - name: Install git, from whose commit the gate takes its seeds
        run: apt-get update && apt-get install --yes --no-install-recommends git ca-certificates zstd
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # The lint asks the history which files are new.
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/troupe
          key: ccache-${{ github.sha }}
          restore-keys: ccache-
      - name: Run the gate
        run: git config --global --add safe.directory "$PWD" && .ci/run
