# The steps of .ci/run side by side, and the README's two commands on the systems of laptops.
# Each night it also runs the checks of a release.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }} ${{ github.ref }}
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
          - steps: test quiet parity calls newest-postgres oldest-postgres
          - steps: check
          - { steps: long, shard: 1/3 }
          - { steps: long, shard: 2/3 }
          - { steps: long, shard: 3/3 }
          - steps: demo package oldest-node
          - steps: root
    env:
      SHARD: ${{ matrix.shard }}
    steps:
      - uses: actions/checkout@v5
        with:
          # Tests build the last release from the history.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
      - run: chown -R root .
      - run: .ci/run install ${{ matrix.steps }}

  release:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: node:24-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
      - run: chown -R root .
      - run: .ci/run release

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
      - run: npm test -- --project 'long-integration*'
