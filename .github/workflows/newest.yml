# Runs the quick tests with the newest Go and dependencies. It is apart from CI, because others' releases can turn it red.
name: Newest

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  newest:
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
      - run: RAFTTEST_LONG=ci go test -tags slow -timeout 40m work
      - run: RAFTTEST_LONG=1 go test -tags slow ./internal/replica/codec
