"""The launcher's image. No image is published, so it is built from this installation.

`stages` describes what is added to the base, from what changes least to the project's own packages. `installation`
collects splitbrain's files, and `chain` builds the stages that the engine lacks.
"""
