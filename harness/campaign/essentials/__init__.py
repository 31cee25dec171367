"""The essentials: the short list of work without which `splitbrain test` does not pass.

`checklist` derives the list, `plans` plans the runs for it, and `evidence` says from the record what is done.
`harness.campaign.phases` executes the runs.
"""
