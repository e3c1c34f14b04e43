"""Reads the Kubernetes objects in a backup by starting a temporary etcd and API server on its snapshot.

See docs/decisions/0073-one-namespace.md.
"""
