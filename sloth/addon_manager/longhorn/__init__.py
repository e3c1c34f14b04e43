"""Handles Longhorn, which stores volume data on the disks of several nodes. The rules are based on longhorn-manager v1.12.1."""
