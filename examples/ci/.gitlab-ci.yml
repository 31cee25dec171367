# Set the CI/CD variable SPLITBRAIN_SOURCE to the URL of a splitbrain wheel. A git+ URL needs an image with Rust.
consistency:
  image: python:3.12
  # The builds of a branch take turns. Otherwise, the last one to end would discard the failures of the others.
  resource_group: splitbrain-$CI_COMMIT_REF_SLUG
  variables:
    SPLITBRAIN_SIM_CACHE: $CI_PROJECT_DIR/runs/.simulations
    SPLITBRAIN_SIM_CACHE_SIZE: 200MB
  script:
    - pip install "${SPLITBRAIN_SOURCE:?set it to the URL of a splitbrain wheel}" .
    - splitbrain gate claims.yaml --budget 5m --junit junit.xml $(test -f known.yaml && echo --baseline known.yaml)
  # The gate tries each failure again until it is gone, and does not measure an unchanged system again.
  cache:
    - key: splitbrain-$CI_COMMIT_REF_SLUG
      fallback_keys: [splitbrain-$CI_DEFAULT_BRANCH, failures-$CI_DEFAULT_BRANCH]
      when: always
      paths: [runs/gates/, runs/.simulations/]
    # Other branches cannot read the cache of a protected one, so they get this copy. Protected branches never read it.
    - key: failures-$CI_COMMIT_REF_SLUG
      unprotect: true
      policy: push
      when: always
      paths: [runs/gates/]
  artifacts:
    when: always
    paths: [runs/]
    exclude: [runs/.simulations/*]
    reports: {junit: junit.xml}
