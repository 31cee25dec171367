"""What the network nemeses share: the `behaviours` of a disrupted connection, and the connections of the `clients`."""
