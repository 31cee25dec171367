"""Explanation of a failure by experiment. Each statement counts the runs that it rests on.

experiments.py  which faults are needed, from when the failure is likely, and which log lines go with it
sentences.py    the measurements in words
"""
