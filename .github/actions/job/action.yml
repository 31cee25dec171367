name: job
description: Runs one job of .ci/run as root on an Ubuntu runner, with caches.
inputs:
  name: {description: The name of the job., required: true}
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v6
      with: {python-version-file: .python-version}
    - uses: mamba-org/setup-micromamba@v3
      with: {init-shell: none}
    # Ubuntu restricts unprivileged user namespaces, which the tests of runs without root need.
    - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      shell: bash
    # Those tests run the checkout as another user.
    - run: chmod o+x "$HOME"
      shell: bash
    - uses: Swatinem/rust-cache@v2
      with: {workspaces: core, shared-key: "${{ inputs.name }}"}
    - uses: actions/cache@v5
      with:
        path: |
          ${{ runner.temp }}/pip
          .mypy_cache
        key: python-${{ inputs.name }}-${{ hashFiles('pyproject.toml') }}
    # pip ignores a cache that belongs to another user.
    - run: mkdir -p "$RUNNER_TEMP/pip" && sudo chown -R root "$RUNNER_TEMP/pip"
      shell: bash
    - run: sudo --preserve-env env "PATH=$PATH" "PIP_CACHE_DIR=$RUNNER_TEMP/pip" .ci/run "$JOB"
      shell: bash
      env: {JOB: "${{ inputs.name }}"}
    # The runner's own user saves the caches.
    - run: sudo chown -R "$USER" . "$HOME/.cargo" "$RUNNER_TEMP/pip"
      shell: bash
