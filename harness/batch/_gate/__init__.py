"""`splitbrain gate`, which checks a file of claims over many runs and returns one verdict for a CI job."""
