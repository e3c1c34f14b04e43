"""Backups: names, manifests, keys, places, what the record remembers of them, and the programs that nodes run."""
