# Runs all tests, including those against real programs. The nightly and release workflows call it for the full run.
name: ci
on:
  pull_request:
  push:
    branches: [main]
  workflow_call:
    inputs:
      full:
        description: Run .ci/run --full
        type: boolean
        default: false

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    # Enough for the full run on two cores, including the installs. CONTRIBUTING.md has the times.
    timeout-minutes: 180
    # .ci/run installs its programs on Debian. Some tests create network namespaces, which needs --privileged.
    container:
      image: golang:1.26-bookworm
      options: --privileged --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0 # some tests run a released commit
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$PWD" # the checkout belongs to a user outside the container
      - run: .ci/run ${{ inputs.full && '--full' || '' }}
