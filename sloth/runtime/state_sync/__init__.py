"""Synchronizes the local state with its replica in the cluster (docs/decisions/0089-state-copy.md)."""
