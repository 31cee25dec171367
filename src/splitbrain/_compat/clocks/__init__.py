"""The clock patch of earlier releases, which shifts what one x86-64 process reads, but not its deadlines."""
