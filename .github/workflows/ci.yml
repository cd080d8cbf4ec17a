# Runs .ci/run on each pull request and tag, .ci/release on main, and the parts of .ci/long each night or on demand.
# Each night, also runs the README's tests on macOS, Windows and arm64.
# Repeats the new and changed tests of a pull request.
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
    if: startsWith(github.ref, 'refs/tags/') || github.event_name == 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the checks build released commits
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - name: Let tests mount disks and make networks in namespaces of their own
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run

  release:
    if: github.event_name == 'push' && github.ref == 'refs/heads/main'
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the checks build released commits
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - name: Let tests mount disks and make networks in namespaces of their own
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/release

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
          go-version: "1.27"
          cache: false # this job ends first, and would save a cache without compiled packages
      - run: .ci/pin check

  repeat:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the checks build released commits
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - name: Let tests mount disks and make networks in namespaces of their own
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/repeat "origin/$GITHUB_BASE_REF"

  # The suite runs once, and the next two jobs report its failures. This job fails if it has no verdict for them.
  race:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    outputs:
      races: ${{ steps.suite.outputs.races }}
      assertions: ${{ steps.suite.outputs.assertions }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the checks build released commits
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - name: Let tests mount disks and make networks in namespaces of their own
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - id: suite
        run: .ci/long race || grep -v '=none$' "$GITHUB_OUTPUT"

  data-races:
    needs: race
    runs-on: ubuntu-24.04
    steps:
      - env:
          FOUND: ${{ needs.race.outputs.races }}
        run: |
          echo "Data races: $FOUND. The job race has the log."
          test "$FOUND" = none

  assertions-under-race:
    needs: race
    runs-on: ubuntu-24.04
    steps:
      - env:
          FOUND: ${{ needs.race.outputs.assertions }}
        run: |
          echo "Other failures: $FOUND. The job race has the log."
          test "$FOUND" = none

  systems:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-latest, windows-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    env:
      CI: "" # as for a user, a test is skipped if it needs a missing program
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - run: go test ./...
      - if: ${{ !cancelled() }}
        run: go test -tags slow -timeout 30m ./... ./raftsql/... ./raftfsm/...

  parts:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        run: echo "names=$(.ci/long --list | grep -vx race | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"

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
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - name: Let tests mount disks and make networks in namespaces of their own
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - if: matrix.part == 's3'
        uses: mamba-org/setup-micromamba@v3
      - run: .ci/long ${{ matrix.part }}
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: failures-of-${{ matrix.part }}
          path: |
            raftsim-failures
            **/testdata/fuzz
            **/testdata/rapid
