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
        # Steps of tools/check. The seeds depend on the date.
        step: [debug, seeds, fuzzers, sanitizers]
    container:
      image: swift:6.3-bookworm
      # Docker's default profile blocks io_uring, and the thread sanitizer's change of address randomization.
      options: --init --security-opt seccomp=unconfined --ulimit memlock=-1
    env:
      DMQ_FUZZ_SECONDS: 120
    steps:
      - uses: actions/checkout@v4
      - run: tools/check ${{ matrix.step }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.step }}
          path: |
            .build/test-logs
            .build-fuzz/found
          include-hidden-files: true
