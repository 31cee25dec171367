"""What the command line tells about itself.

- `docs_command`: `splitbrain docs`, which prints the installed manual.
- `overview`: the text of `splitbrain --help`.
- `examples`: the examples in the help of a command.
- `option_groups`: `GroupedCommand`, whose `--help` lists the options under headings.
"""
