"""The workload `api`: episodes that follow items through their lives, and an audit of what they left."""
