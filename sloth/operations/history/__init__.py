"""Reads the resource usage history that each node records, for the web UI's graphs and the assistant's analyses."""
