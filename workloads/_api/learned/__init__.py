"""What was learned about an API: its model, its file, and the requests that follow from it."""
