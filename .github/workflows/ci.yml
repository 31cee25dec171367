name: ci
on: [push, pull_request]
permissions:
  contents: read

jobs:
  lint:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/job
        with: {name: lint}

  test:
    needs: lint
    strategy:
      fail-fast: false
      matrix:
        job: [quick, wheel, changed]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    env:
      BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
    steps:
      - uses: actions/checkout@v6
        with: {fetch-depth: 0} # the job `changed` compares the checkout with BASE
      - uses: ./.github/actions/job
        with: {name: "${{ matrix.job }}"}

  # The README's two set-up commands, as an ordinary user.
  platforms:
    needs: lint
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04-arm, macos-latest]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with: {python-version-file: .python-version}
      - uses: Swatinem/rust-cache@v2
        with: {workspaces: core}
      - if: runner.os == 'Linux'
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: make demo
      - run: make test
