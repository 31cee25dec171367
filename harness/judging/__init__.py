"""Evaluation of recorded histories: verdicts on claims, fault coverage, and counterexamples."""
