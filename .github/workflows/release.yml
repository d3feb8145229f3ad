name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    container:
      # It is Debian, whose apt sources have the image's programs for arm64 too.
      image: rust:1.100
      # Buildah mounts the image's files.
      options: --privileged
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Check that the tag names the version
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - name: Install the tools
        run: |
          apt-get update
          apt-get install -y --no-install-recommends buildah busybox dpkg-dev gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user gh python3-venv
          rustup target add aarch64-unknown-linux-gnu
          python3 -m venv /opt/zig
          /opt/zig/bin/pip install -r docker/requirements.txt
          echo /opt/zig/bin >>"$GITHUB_PATH"
      - run: docker/release target/artifacts
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --title "Weir ${GITHUB_REF_NAME#v}" --notes-file CHANGELOG.md target/artifacts/*
