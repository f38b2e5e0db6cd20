# The steps of .ci/run side by side, and the README's two commands on the systems of laptops.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  steps:
    name: ${{ matrix.steps }} ${{ matrix.shard }}
    runs-on: ubuntu-24.04
    timeout-minutes: 50
    container:
      image: node:24-bookworm
      # Tests make network namespaces and mounts, and wait for orphaned processes to be reaped.
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        include:
          - steps: test quiet calls newest-postgres oldest-postgres
          - steps: check
          - { steps: long, shard: 1/3 }
          - { steps: long, shard: 2/3 }
          - { steps: long, shard: 3/3 }
          - steps: demo package oldest-node
          - steps: labs
    env:
      SHARD: ${{ matrix.shard }}
      TURN: all
    steps:
      - uses: actions/checkout@v5
        with:
          # Tests build earlier releases from the history.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
      - run: chown -R root .
      - run: .ci/run install ${{ matrix.steps }}

  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v5
      # The lock file has the versions that the bundle contains.
      - run: npm audit --omit=dev

  laptop:
    name: ${{ matrix.system }}, Node ${{ matrix.node }}
    runs-on: ${{ matrix.system }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        include:
          - { system: macos-15, node: 26 }
          - { system: macos-15-intel, node: 22 }
          - { system: ubuntu-24.04-arm, node: 20 }
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ matrix.node }}
      - run: npm ci && npm run demo
      - run: npm test
