"""The search of a campaign: which experiments a target allows, which were made, and which plan comes next.

docs/search.md describes how the modules work together, and how to add a schedule.
"""
