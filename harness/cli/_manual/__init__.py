"""What the command line tells about itself.

- `docs_command`: `splitbrain docs`, which prints or searches the installed manual.
- `sections`: the sections of a page, as plain text.
- `search`: the sections that best match some words.
- `redirects`: the successors of the pages that have moved.
- `overview`: the text of `splitbrain --help`.
- `examples`: the examples in the help of a command.
- `option_groups`: `GroupedCommand`, whose `--help` lists the options under headings.
"""
