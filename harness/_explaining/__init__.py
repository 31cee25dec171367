"""Explains a failed run. Nothing here affects a verdict.

runs.py                executes a run, and explains it if it has failed
violation_messages.py  replays the run to record its messages and disk calls
story/                 what happened to the value, ID or node of a violation
cause.py               the evidence that confirms a cause, and the words for it; `batch._reducing` makes the replays
finding.py             the one document that every output renders; `headline` and `finding_text` put it into words
diagnosis/             lost data and long waits, in sentences
timeline.py            collects and orders everything that a run has recorded
"""
