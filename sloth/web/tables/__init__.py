"""Implements the web UI's live tables of Kubernetes objects: the cells for each kind, and the informers that update the rows."""
