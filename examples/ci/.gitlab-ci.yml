# Set the CI/CD variable SPLITBRAIN_SOURCE to the URL of a splitbrain wheel. A git+ URL needs an image with Rust.

# A branch with an open merge request gets only that pipeline. Remove this block if you have rules of your own.
workflow:
  rules:
    - if: $CI_PIPELINE_SOURCE == "push" && $CI_OPEN_MERGE_REQUESTS && $CI_COMMIT_REF_PROTECTED != "true"
      when: never
    - when: always

.gate:
  image: python:3.15
  # The builds of a branch take turns. Otherwise, the last one to end would discard the failures of the others.
  resource_group: splitbrain-$CI_COMMIT_REF_SLUG
  variables:
    SPLITBRAIN_SIM_CACHE: $CI_PROJECT_DIR/runs/.simulations
    SPLITBRAIN_SIM_CACHE_SIZE: 200MB
  script:
    - pip install "${SPLITBRAIN_SOURCE:?set it to the URL of a splitbrain wheel}" .
    - splitbrain gate claims.yaml --budget 5m --junit junit.xml $(test -f known.yaml && echo --baseline known.yaml)
  # runs/gate-claims.html links each claim to its proof.
  artifacts:
    when: always
    paths: [runs/]
    exclude: [runs/.simulations/*]
    reports: {junit: junit.xml}

# The gate tries each failure again until it is gone, and does not measure an unchanged system again.
consistency-protected:
  extends: .gate
  rules:
    - if: $CI_COMMIT_REF_PROTECTED == "true" && $CI_PIPELINE_SOURCE != "merge_request_event"
  cache:
    - key: splitbrain-$CI_COMMIT_REF_SLUG
      fallback_keys: [splitbrain-$CI_DEFAULT_BRANCH]
      when: always
      paths: [runs/gates/, runs/.simulations/]
    # Other branches cannot read the cache of a protected one, so they get this copy. Protected branches never read it.
    - key: failures-$CI_COMMIT_REF_SLUG
      unprotect: true
      policy: push
      when: always
      paths: [runs/gates/]

consistency:
  extends: .gate
  rules:
    - if: $CI_COMMIT_REF_PROTECTED != "true" || $CI_PIPELINE_SOURCE == "merge_request_event"
  cache:
    # Without `unprotect`, the jobs of Maintainers and those of Developers would not see each other's failures.
    - key: failures-$CI_COMMIT_REF_SLUG
      fallback_keys: [failures-$CI_DEFAULT_BRANCH]
      unprotect: true
      when: always
      paths: [runs/gates/]
    # A simulation holds the disks of nodes, so each role keeps its own.
    - key: simulations-$CI_COMMIT_REF_SLUG
      when: always
      paths: [runs/.simulations/]
