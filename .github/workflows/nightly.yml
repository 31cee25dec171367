name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  everything:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    env:
      SHARD: 1/1 # every shard but arm64, which has its own job
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/job
        with: {name: all}
      - uses: actions/upload-artifact@v7
        if: always()
        with: {name: long, path: .test-results/, include-hidden-files: true}

  # Users' machines: an ordinary user, and the newest Python. Ubuntu forbids user namespaces by default.
  quick:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {python: "3.14", namespaces: false}
          - {python: "3.15", namespaces: true}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with: {python-version: "${{ matrix.python }}"}
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=${{ matrix.namespaces && '0' || '1' }}
      - run: make test

  # The README on a Mac, with an image that is compiled from source. Only the Intel runners can start virtual machines.
  mac:
    runs-on: macos-15-intel
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with: {python-version-file: .python-version}
      # Homebrew rarely builds bottles for Intel Macs, so these are the makers' own binaries.
      - name: Install Colima
        shell: bash
        working-directory: ${{ runner.temp }}
        run: |
          mkdir colima && cd colima
          curl -fsSL https://github.com/lima-vm/lima/releases/download/v1.2.1/lima-1.2.1-Darwin-x86_64.tar.gz | tar -xz
          curl -fsSL https://github.com/abiosoft/colima/releases/download/v0.9.1/colima-Darwin-x86_64 -o bin/colima
          curl -fsSL https://download.docker.com/mac/static/stable/x86_64/docker-29.7.2.tgz | tar -xz -C bin --strip-components 1
          chmod +x bin/colima
          echo "$PWD/bin" >>"$GITHUB_PATH"
      - run: colima start --vm-type vz --cpu 3 --memory 8
      - run: make wheel
      # Colima shares only the home directory.
      - run: TMPDIR=$RUNNER_TEMP tools/try-install.sh python3 dist/*.whl

  # The README and a scenario, on arm64 hardware.
  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: make wheel try-wheel

  # The emulated machine can be built only on Debian 12.
  arm64-emulated:
    runs-on: ubuntu-24.04
    container: rust:1-bookworm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
      # The checkout belongs to the runner's user, and the container runs as root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update && apt-get install -y python3-venv
      - run: make test-arm64
      - uses: actions/upload-artifact@v7
        if: always()
        with: {name: long-arm64, path: .test-results/, include-hidden-files: true}
