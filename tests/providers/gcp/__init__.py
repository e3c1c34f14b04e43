"""A stand-in for the APIs of Google Cloud."""
