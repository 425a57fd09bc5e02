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
      seed:
        description: Replaces the fixed seeds of the tests
        type: string

permissions:
  contents: read

# A push cancels the outdated run. In a called workflow, github.workflow is the name of its caller.
concurrency:
  group: tests-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  # It also fills the cache for the other parts.
  quick:
    uses: ./.github/workflows/lab.yml
    with:
      command: .ci/run ${{ inputs.full && '--full' || '' }} quick
      seed: ${{ inputs.seed }}

  world:
    needs: quick
    strategy:
      # The other parts finish, so only the failed one must be rerun.
      fail-fast: false
      matrix:
        part: [guarantees, nodes, package, machines, lab, services]
    uses: ./.github/workflows/lab.yml
    with:
      command: .ci/run ${{ inputs.full && '--full' || '' }} ${{ matrix.part }}
      seed: ${{ inputs.seed }}
