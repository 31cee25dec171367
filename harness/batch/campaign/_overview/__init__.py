"""Presents the account of experiments, for the JSON document, the terminal and the campaign page."""
