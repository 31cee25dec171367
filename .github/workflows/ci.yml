name: ci
on: [push, pull_request]
permissions:
  contents: read

jobs:
  lint:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/job
        with: {name: lint}

  test:
    needs: lint
    strategy:
      fail-fast: false
      matrix:
        job: [quick, system, wheel, long]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/job
        with: {name: "${{ matrix.job }}"}
