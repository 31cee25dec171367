name: consistency
on: [push, pull_request]
permissions:
  contents: read
  actions: read            # for uploading SARIF from a private repository
  pull-requests: read      # with `actions`, for the failures of a merged branch
  security-events: write   # for the alerts in the Security tab
# The builds of a branch take turns. Otherwise, the last one to end would discard the failures of the others.
concurrency: consistency-${{ github.ref }}
jobs:
  gate:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with: {python-version: "3.15"}
      - run: pip install .
      - name: fetch splitbrain and its action
        env:
          # The URL of your copy of splitbrain's repository. Use a secret if the URL has credentials.
          REPOSITORY: ${{ secrets.SPLITBRAIN_REPOSITORY || vars.SPLITBRAIN_REPOSITORY }}
        run: git clone --depth 1 -- "${REPOSITORY:?set the repository variable or secret SPLITBRAIN_REPOSITORY}" .splitbrain
      - uses: ./.splitbrain
        with:
          claims: claims.yaml
          budget: 5m
          baseline: ${{ hashFiles('known.yaml') && 'known.yaml' || '' }}
      # A private repository accepts SARIF only with GitHub Code Security. If it has that, set the variable UPLOAD_SARIF.
      - uses: github/codeql-action/upload-sarif@v4
        if: always() && hashFiles('splitbrain.sarif') != '' && (!github.event.repository.private || vars.UPLOAD_SARIF)
        continue-on-error: true   # only the gate decides the job
        with: {sarif_file: splitbrain.sarif}
