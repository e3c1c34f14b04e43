"""Manages the sloth commands that users start from the web UI, which are called runs.

Each run is a CLI process that outlives the browser and the server. All data about a run is kept in files.
"""
