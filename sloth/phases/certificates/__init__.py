"""Phases that renew certificates."""
