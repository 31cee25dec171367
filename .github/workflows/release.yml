# Builds wheels and the source archive for every tag, tries each on the Pythons it is for, and attaches them to the release.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read

jobs:
  wheel:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {runner: ubuntu-latest, target: x86_64}
          - {runner: ubuntu-24.04-arm, target: aarch64}
          - {runner: macos-15-intel, target: x86_64}
          - {runner: macos-latest, target: aarch64}
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v6
      - uses: PyO3/maturin-action@v1
        with:
          target: ${{ matrix.target }}
          manylinux: "2_28"
          args: --release --out dist
      - uses: actions/setup-python@v6
        with:
          python-version: |
            3.14
            3.15
      - if: runner.os == 'Linux'
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: tools/try-wheel.sh
      - uses: actions/upload-artifact@v7
        with: {name: "wheel-${{ matrix.runner }}", path: dist/}

  source:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - uses: PyO3/maturin-action@v1
        with: {command: sdist, args: --out dist}
      - uses: actions/setup-python@v6
        with: {python-version: "3.15"}
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: tools/try-install.sh python3 dist/*.tar.gz
      - uses: actions/upload-artifact@v7
        with: {name: source, path: dist/}

  publish:
    if: startsWith(github.ref, 'refs/tags/')
    needs: [wheel, source]
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with: {path: dist, merge-multiple: true}
      - run: gh release create "$TAG" dist/* --repo "$GITHUB_REPOSITORY" --title "$TAG" --generate-notes
        env: {GH_TOKEN: "${{ github.token }}", TAG: "${{ github.ref_name }}"}
