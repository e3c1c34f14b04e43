"""Parses a user's English sentence into a structured request for the assistant. The grammar has no knowledge of clusters."""
