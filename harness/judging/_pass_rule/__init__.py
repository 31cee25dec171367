"""Decides whether a claim passes in one run (`rule`) and in many (`tally`). The other modules measure the evidence."""
