name: CI

on:
  push:
    branches: [main]
  pull_request:
  # Start it by hand before a release, for `.ci/run all`.
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      # .ci/run installs packages of Debian as root. The counts in perf/instructions.txt depend on the compiler.
      image: rust:1.95-bookworm
      # Tests kill processes and wait until they are gone, virtual time needs all system calls, and the imitated Mac and Podman mount.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v7
        with:
          # The comparison with the newest release needs its commit.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - run: .ci/run ${{ github.event_name == 'workflow_dispatch' && 'all' || '' }}

  # The two commands of the README on Apple Silicon. Without CI=true, a test skips itself if a program is missing.
  macos:
    runs-on: macos-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - run: cargo run --release -p perf --example throughput --locked
      - run: env -u CI cargo test --locked --no-fail-fast
