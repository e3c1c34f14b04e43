"""Restores PVCs from backups. All commands use this package to do so (see docs/decisions/0072-claims-come-back.md)."""
