"""The story of a value that was acknowledged, and that a later read has missed.

missed.py   the write, the last read that returned its value, and the read that did not
journey.py  the messages that carried the value, and the nodes that it reached
causes.py   the rules that connect a fault or a loss to the value
telling.py  the steps
"""
