"""Verification of a fix: how often variations of a failing plan fail before and after a change.

fix_runs.py     the stored runs of the new build
harder_plans.py larger loads and second faults, with which half of a fix may still fail
new_build.py    the target to test, with the options of the failed run
older_rates.py  what a rate of an earlier release lacks
verification.py the runs of both builds, and the conclusion
wording.py      that conclusion, in words and as JSON
regression.py   a claim that keeps testing the fix
"""
