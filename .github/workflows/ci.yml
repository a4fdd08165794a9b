name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

# A push cancels the earlier run of its pull request. Each push to main has its own run.
concurrency:
  group: ci-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: buildpack-deps:bookworm # Debian with git, make and a C compiler
      # Tests create namespaces, and need an init process that reaps orphaned processes.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the upgrade tests build earlier commits
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: .ci/run

  stress:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the upgrade tests build earlier commits
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: .ci/servers
      - run: make stress BASE="$BASE_COMMIT"
        env:
          BASE_COMMIT: ${{ github.event.pull_request.base.sha }}
