"""HTML reports of runs and comparisons, output formats for CI, and the web server for browsing runs.

The harness finds them through entry points. `html`, `check`, `compare`, `selftest` and `campaign` write pages, and
`finding` a bug report. `junit`, `sarif`, `markdown` and `github` format a gate's result. `serve` is the server.
`outline` and `markdown` draw any outline of `harness.basics.outline`.
"""
