"""Generates descriptions of the installed plugins from their code, for `splitbrain list` and docs/reference."""

from splitbrain.harness.reference.entries import KINDS, Entry, Setting, describe, is_teaching_store, names, summary

__all__ = ["KINDS", "Entry", "Setting", "describe", "is_teaching_store", "names", "summary"]
