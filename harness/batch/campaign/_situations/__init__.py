"""The table that says what each fault costs: failovers, outage, lost writes, consistency and agreement of replicas.

catalogue.py     the situations, which are the rows
survey.py        the runs that take a target through each situation, whether or not a claim covers it
observation.py   what one run contributes
circumstances.py what really happened to its fault
table.py         the table, computed from the record
text.py          its cells in words, for the terminal and the page
claims_file.py   what held, as claims for a gate
"""
