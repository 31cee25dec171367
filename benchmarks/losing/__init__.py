"""The parts of `benchmarks.losses`.

deployments.py  names and installs the deployments
reading.py      adds a final command to a target file, which reads each server with the vendor's client
readers/        the scripts of that command, one for each protocol
recount.py      counts the lost writes of a run from that command's output
"""
