# Runs the tests that take too long for every commit, with new seeds.
name: nightly
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: nightly-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    uses: ./.github/workflows/ci.yml
    with:
      full: true
      # A rerun keeps its number. The tests count up from the seed, so those of two nights are far apart.
      seed: ${{ github.run_number }}00000

  # It measures time, so it has a machine to itself.
  recovery:
    uses: ./.github/workflows/lab.yml
    with:
      command: source .ci/install; npm run bench -- recovery --check

  # It prints its seed, which is new in each run.
  soak:
    uses: ./.github/workflows/lab.yml
    with:
      command: source .ci/install; npm run soak
