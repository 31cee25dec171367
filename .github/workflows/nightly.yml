name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  long:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/prepare
      - run: sudo --preserve-env env "PATH=$PATH" SPLITBRAIN_TEST_STRICT=1 make test-long

  # Users' machines: an ordinary user, and newer Pythons. Ubuntu forbids user namespaces by default.
  quick:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {python: "3.12", namespaces: false}
          - {python: "3.14", namespaces: true}
          - {python: "3.15", namespaces: true}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with: {python-version: "${{ matrix.python }}"}
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=${{ matrix.namespaces && '0' || '1' }}
      - run: make test
