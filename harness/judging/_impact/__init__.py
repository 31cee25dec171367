"""What the faults of a run cost, whatever the target claims. Every output takes these facts from here.

impact.py      the figures of one run, as they are stored
measuring.py   computes them from a history, each once, with their proofs
checks.py      runs the checkers of a workload
failovers.py   finds the changes of the primary
writes.py      says which operations are writes
final_reads.py finds the reads that show what the system kept
survivors.py   finds the system that survived, and leaves out the final reads of other nodes
outage.py      finds the outages of writes
refused_clients.py finds whose writes were refused, and for how long
key_groups/    finds the groups of keys, such as shards, that failed while others were served
losses.py      finds the acknowledged writes that were lost
missed_writes.py finds the writes to registers that reads have missed, and that may have been lost
agreement.py   decides whether the copies were equal in the end
ladder.py      decides which models a history refutes
trials.py      decides whether it could have refuted them
wording.py     puts the figures into words
"""
