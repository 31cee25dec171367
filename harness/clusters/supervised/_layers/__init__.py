"""Storage for the writable layers of simulated containers."""
