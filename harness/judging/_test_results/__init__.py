"""Reads the results of a test command's tests, and keeps them in a history.

`report` reads JUnit XML, TAP and `go test -json`. Without a report, `console` reads what the common runners print, and
`scripts` what any other program does. `aborts` finds the failures that belong to no test. `names` and `attempts`
keep a test's identity the same in every execution. `recorded` is the form of the results in a history, and
`printed` makes a runner's output readable.
"""
