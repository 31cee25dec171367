name: splitbrain gate
description: Check the consistency and availability claims of distributed systems under faults.
branding: {icon: git-merge, color: red}
inputs:
  claims: {description: The claims file., default: claims.yaml}
  working-directory: {description: The directory in which the gate runs. The other files are relative to it., default: .}
  budget: {description: "The wall time for all runs, such as 10m. Reducing a failure takes further time.", default: ""}
  baseline: {description: A file of known violations that do not fail the job., default: ""}
  inconclusive: {description: "The effect of an inconclusive claim on the job: fail or warn.", default: fail}
  jobs: {description: The number of parallel runs; empty for one per core., default: ""}
  install:
    description: >-
      The package that pip installs, such as the URL of a wheel. The default builds this action's own version from
      source, which takes about two minutes. Leave it empty if splitbrain is already installed.
    default: this version
  namespaces:
    description: >-
      Where to lift Ubuntu's restriction of unprivileged user namespaces, which the simulator needs: hosted (on
      GitHub's own runners), always or never. This changes a kernel setting until the next boot.
    default: hosted
  artifact:
    description: >-
      The name of the artifact for runs and reports. It must be unique within the workflow run. If empty, a name is
      generated from splitbrain- and the job id.
    default: ""
outputs:
  verdict: {description: "pass, fail, inconclusive or error.", value: "${{ steps.gate.outputs.verdict }}"}
  exit-code: {description: The gate's exit code., value: "${{ steps.gate.outputs.exit-code }}"}
  sarif:
    description: The SARIF file, for github/codeql-action/upload-sarif.
    value: ${{ steps.cache.outputs.directory }}splitbrain.sarif
  page:
    description: The HTML page with each claim and a link to its proof. The artifact holds it under the same path.
    value: ${{ steps.gate.outputs.page }}
  junit: {description: The JUnit XML file., value: "${{ steps.cache.outputs.directory }}splitbrain-junit.xml"}
  artifact:
    description: The name of the artifact that holds the runs and reports.
    value: ${{ inputs.artifact || steps.gate.outputs.artifact }}
runs:
  using: composite
  steps:
    - name: install
      if: inputs.install != ''
      shell: bash
      env: {WHAT: "${{ inputs.install }}"}
      run: |
        [ "$WHAT" != "this version" ] || WHAT=$GITHUB_ACTION_PATH
        python -m pip install "$WHAT"
    - name: namespaces
      if: >-
        runner.os == 'Linux' &&
        (inputs.namespaces == 'always' || inputs.namespaces == 'hosted' && runner.environment != 'self-hosted')
      shell: bash
      run: |
        sudo -n sysctl --ignore kernel.apparmor_restrict_unprivileged_userns=0 ||
          echo "::warning::cannot allow user namespaces: images will not run, and other runs may not replay exactly"
    - name: name the cache
      id: cache
      shell: bash
      # The jobs of a matrix share their id, and a key must not contain a comma.
      env:
        JOB: ${{ github.workflow }} ${{ github.job }} ${{ toJSON(matrix) }} ${{ inputs.claims }}
        DIRECTORY: ${{ inputs.working-directory }}
      run: |
        directory=${DIRECTORY:+${DIRECTORY%/}/}
        directory=${directory#./}
        echo "directory=$directory" >> "$GITHUB_OUTPUT"
        echo "prefix=splitbrain-gates-$(printf %s "$JOB$directory" | cksum | cut -d ' ' -f 1)-" >> "$GITHUB_OUTPUT"
        echo "date=$(date -u +%F)" >> "$GITHUB_OUTPUT"
    - name: recall earlier failures
      id: failures
      uses: actions/cache/restore@v5
      with:
        path: ${{ steps.cache.outputs.directory }}runs/gates
        key: ${{ steps.cache.outputs.prefix }}${{ github.run_id }}-${{ github.run_attempt }}
        restore-keys: ${{ steps.cache.outputs.prefix }}
    - name: take over the failures of a merged branch
      # No other branch can read a branch's cache. Forks have no push builds here, so their files are never taken.
      if: github.event_name == 'push' && github.ref_name == github.event.repository.default_branch
      continue-on-error: true
      shell: bash
      working-directory: ${{ inputs.working-directory }}
      env:
        GH_TOKEN: ${{ github.token }}
        ARTIFACT: ${{ steps.cache.outputs.prefix }}failures
      run: |
        trap 'echo "::notice::cannot take over failures: that needs gh, actions: read and pull-requests: read"; exit 0' ERR
        api=repos/$GITHUB_REPOSITORY
        # A newer build cancels a waiting one, so it also takes the merges of those that were cancelled in the last day.
        recent="event=push&branch=$GITHUB_REF_NAME&status=cancelled&created=%3E$(date -u -d '1 day ago' +%FT%TZ)"
        cancelled=$(gh api "$api/actions/runs?$recent" --jq '.workflow_runs[].head_sha') || cancelled=
        commits=
        for merge in $(printf '%s\n' "$GITHUB_SHA" $cancelled | sort -u); do
          commits+=" $(gh api "$api/commits/$merge/pulls" --jq '.[] | select(.merged_at) | .head.sha')"
        done
        for commit in $commits; do
          builds=$(gh api "$api/actions/runs?event=push&head_sha=$commit" --jq '.workflow_runs[].id')
          for build in $builds; do
            gh run download "$build" --name "$ARTIFACT" --dir "$RUNNER_TEMP/$ARTIFACT-$build" || continue
            mkdir -p runs/gates/failures
            cp -n "$RUNNER_TEMP/$ARTIFACT-$build"/*.json runs/gates/failures/ || true
          done
        done
    - name: reuse simulations
      id: simulations
      uses: actions/cache/restore@v5
      with:
        path: ~/.cache/splitbrain/simulations
        key: simulations-${{ steps.cache.outputs.prefix }}${{ steps.cache.outputs.date }}
        restore-keys: simulations-${{ steps.cache.outputs.prefix }}
    - name: gate
      id: gate
      shell: bash
      working-directory: ${{ inputs.working-directory }}
      # Inputs are passed through the environment, because interpolating them would allow script injection.
      env:
        CLAIMS: ${{ inputs.claims }}
        BUDGET: ${{ inputs.budget }}
        BASELINE: ${{ inputs.baseline }}
        INCONCLUSIVE: ${{ inputs.inconclusive }}
        JOBS: ${{ inputs.jobs }}
      run: |
        # Artifact names must be unique in a workflow run, but matrix jobs and called workflows share a job id.
        printf 'artifact=splitbrain-%s-%04x%04x\n' "$GITHUB_JOB" "$RANDOM" "$RANDOM" >> "$GITHUB_OUTPUT"
        words=("$CLAIMS" --github --inconclusive "$INCONCLUSIVE" --junit splitbrain-junit.xml --sarif splitbrain.sarif)
        [ -z "$BUDGET" ] || words+=(--budget "$BUDGET")
        [ -z "$BASELINE" ] || words+=(--baseline "$BASELINE")
        [ -z "$JOBS" ] || words+=(--jobs "$JOBS")
        # The whole cache is uploaded.
        export SPLITBRAIN_SIM_CACHE_SIZE=${SPLITBRAIN_SIM_CACHE_SIZE:-200MB}
        splitbrain gate "${words[@]}"
    - name: keep simulations
      # One upload a day, which every branch can read. More would make GitHub evict the caches with the failures.
      if: >-
        !cancelled() && github.ref_name == github.event.repository.default_branch &&
        steps.simulations.outcome == 'success' && steps.simulations.outputs.cache-hit != 'true'
      uses: actions/cache/save@v5
      with:
        path: ~/.cache/splitbrain/simulations
        key: ${{ steps.simulations.outputs.cache-primary-key }}
    - name: remember failures
      # After a restore has failed, an empty cache would hide the one that has the failures.
      if: >-
        always() && steps.gate.outcome != 'skipped' &&
        (steps.failures.outputs.cache-matched-key != '' ||
        hashFiles(format('{0}runs/gates/failures/*.json', steps.cache.outputs.directory)) != '')
      uses: actions/cache/save@v5
      with:
        path: ${{ steps.cache.outputs.directory }}runs/gates
        key: ${{ steps.failures.outputs.cache-primary-key }}
    - name: pass on failures
      if: always() && github.event_name == 'push' && steps.gate.outcome != 'skipped'
      uses: actions/upload-artifact@v7
      with:
        name: ${{ steps.cache.outputs.prefix }}failures
        path: ${{ steps.cache.outputs.directory }}runs/gates/failures/*.json
        if-no-files-found: ignore
        overwrite: true
    - name: keep
      if: always() && steps.gate.outcome != 'skipped'
      uses: actions/upload-artifact@v7
      with:
        name: ${{ inputs.artifact || steps.gate.outputs.artifact }}
        # Runs hold no secrets, but snapshots and the files of imported runs do.
        path: |
          ${{ steps.cache.outputs.directory }}runs/
          !${{ steps.cache.outputs.directory }}runs/imported/
          !${{ steps.cache.outputs.directory }}runs/*/*/until-*/
          ${{ steps.cache.outputs.directory }}splitbrain-junit.xml
          ${{ steps.cache.outputs.directory }}splitbrain.sarif
        if-no-files-found: ignore
