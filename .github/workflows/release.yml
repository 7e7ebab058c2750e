# Builds the files of a release as an artifact of the run. It publishes nothing.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: swift:6.3-bookworm
      # Docker's defaults block the mounts and namespaces of buildah.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # The checkout belongs to the runner's user, but the container runs as root.
      - run: git config --global --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: tools/maintenance/release "$GITHUB_REF_NAME" --output release
      - uses: actions/upload-artifact@v4
        with:
          name: dmq-${{ github.ref_name }}
          path: release
          if-no-files-found: error
          # The files are compressed already.
          compression-level: 0
