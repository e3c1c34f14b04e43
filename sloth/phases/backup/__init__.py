"""Phases that set up backups."""
