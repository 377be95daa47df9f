name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      repetitions:
        type: boolean
        default: false
  # Once a week, with the repetitions on further versions, managers and seeds.
  schedule:
    - cron: '17 3 * * 0'

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ (github.event_name == 'schedule' || inputs.repetitions) && 300 || 150 }}
    # The tests install packages of Debian 12, split networks and boot a container.
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - name: Install what the checkout and .NET need
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates curl git iproute2 libicu72 procps xz-utils
      - uses: actions/checkout@v5.0.0
        with:
          persist-credentials: false
      - uses: ./.github/actions/tools
      - name: Test
        run: |
          git config --system --add safe.directory '*'
          # The runners have cgroup v2.
          .ci/run ${{ (github.event_name == 'schedule' || inputs.repetitions) && '--versions' || '--long' }} --no-kubelet

  operations:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - name: Install what the checkout, .NET and the lab need
        run: >-
          apt-get update && apt-get install -y --no-install-recommends
          ca-certificates curl git libicu72 procps xz-utils iproute2 nftables mmdebstrap
      - uses: actions/checkout@v5.0.0
        with:
          persist-credentials: false
      - uses: ./.github/actions/tools
      - name: Run a short year
        run: |
          git config --system --add safe.directory '*'
          bench/operations --steps switchover,lagging-crash,new-disk,restore,major-upgrade,unseen-crash,removal
