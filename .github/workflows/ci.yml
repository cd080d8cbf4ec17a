# Runs .ci/run on each change, and the parts of .ci/long each night or on demand.
# Each night, also runs the quick tests with the newest Go and dependencies.
# Checks the pins on main and at each release.
name: CI

on:
  push:
    branches: [main]
    tags: ["**"]
  pull_request:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  run:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the checks build released commits
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache-dependency-path: "**/go.sum"
      - name: Let tests mount disks and make networks in namespaces of their own
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run

  # A pull request cannot pin its own commit, because a squash replaces that commit.
  pins:
    if: github.event_name != 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the pins name earlier commits
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false # this job ends first, and would save a cache without compiled packages
      - run: .ci/pin check

  newest:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the checks build released commits
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          check-latest: true
          cache: false # its key would not cover the updates
      - name: Let tests mount disks and make networks in namespaces of their own
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/update
      - run: go test -timeout 40m work
      - run: RAFTTEST_LONG=1 go test ./internal/replica/codec

  parts:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        run: echo "names=$(.ci/long --list | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"

  long:
    needs: parts
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the checks build released commits
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache-dependency-path: "**/go.sum"
      - name: Let tests mount disks and make networks in namespaces of their own
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - if: matrix.part == 's3'
        uses: mamba-org/setup-micromamba@v2
      - run: .ci/long ${{ matrix.part }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: failures-of-${{ matrix.part }}
          path: |
            raftsim-failures
            **/testdata/fuzz
            **/testdata/rapid
