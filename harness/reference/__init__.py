"""Generates descriptions of the installed plugins from their code, for `splitbrain list` and docs/reference."""

from splitbrain.harness.reference.entries import KINDS, Entry, Setting, describe, names, summary

__all__ = ["KINDS", "Entry", "Setting", "describe", "names", "summary"]
