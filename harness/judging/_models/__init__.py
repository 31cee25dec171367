"""The models against which any history can be checked.

`models` creates the checker for a name, and `consistency_models` orders the models by strength.
"""
