name: Test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        machine: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 90
    container:
      image: swift:6.3-bookworm
      # Docker's defaults block io_uring, and the mounts and namespaces of tests with full disks and cut links.
      # Tests kill brokers, whose children need a process to reap them.
      options: --init --privileged --ulimit memlock=-1 --shm-size 1g
    steps:
      - uses: actions/checkout@v4
      - run: tools/test
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs-${{ matrix.machine }}
          path: .build/test-logs
          include-hidden-files: true
