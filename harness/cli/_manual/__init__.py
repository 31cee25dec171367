"""What the command line tells about itself.

- `docs_command`: `splitbrain docs`, which prints the installed manual.
- `option_groups`: `GroupedCommand`, whose `--help` lists the options under headings.
"""
