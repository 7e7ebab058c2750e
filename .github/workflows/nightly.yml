name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    name: ${{ matrix.step }}
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        # All steps of tools/check except `tests`, which test.yml runs. The seeds depend on the date.
        step: [debug, client, examples, system, containers, kernels, pods, seeds, fuzzers, sanitizers, endurance,
               benchmarks, packages, workflows]
    container:
      image: swift:6.3-bookworm
      # Docker's defaults block io_uring, mounts, namespaces, and the thread sanitizer's change of address
      # randomization.
      options: --init --privileged --ulimit memlock=-1 --shm-size 1g
    env:
      DMQ_FUZZ_SECONDS: 120
    steps:
      - uses: actions/checkout@v4
        with:
          # The rolling upgrade builds the last release.
          fetch-depth: 0
      # The checkout belongs to the runner's user, but the container runs as root.
      - run: git config --global --add safe.directory '*'
      - if: contains(fromJSON('["system", "containers", "pods", "benchmarks", "workflows"]'), matrix.step)
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: tools/check ${{ matrix.step }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.step }}
          path: |
            .build/test-logs
            .build-fuzz/found
          include-hidden-files: true
