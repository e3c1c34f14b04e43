"""Implements the code path that all changes to a cluster's nodes go through. Start at `node_change_workflow.py`."""
