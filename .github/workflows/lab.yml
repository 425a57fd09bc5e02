# Runs one command on a machine that can have all programs of the tests. The other workflows call it for each part.
name: lab
on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true
      seed:
        description: Replaces the fixed seeds of the tests
        type: string

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    # Enough for the longest part of the full run on two cores, including the installs. test/README.md has the times.
    timeout-minutes: 120
    # .ci/install installs its programs on Debian. Some tests create network namespaces, which needs --privileged.
    container:
      image: golang:1.27-bookworm
      options: --privileged --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0 # some tests run a released commit
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        id: node
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$PWD" # the checkout belongs to a user outside the container
      # What .ci/install builds, or downloads from elsewhere than Debian.
      - uses: actions/cache@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          key: programs-${{ steps.node.outputs.node-version }}-${{ hashFiles('.ci/*', '**/package-lock.json') }}
          path: |
            ~/.cache/rollcall-otp
            ~/.cache/rollcall-packages
            ~/.npm
            /go/bin
            /tmp/rollcall-python
            /usr/local/bin
      - run: bash -c "$COMMAND"
        env:
          COMMAND: ${{ inputs.command }}
          SEED: ${{ inputs.seed }}
