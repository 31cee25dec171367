"""Explanation of a failure by experiment. Each statement counts the runs that it rests on.

experiments.py  which faults are needed, from when the failure is likely, and which log lines go with it
_contrast.py    the log lines that tell failing from passing runs under the same faults
sentences.py    the measurements in words
"""
