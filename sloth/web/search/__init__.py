"""Searches Kubernetes objects and kinds by name for the web UI, limited to what the user is allowed to list."""
