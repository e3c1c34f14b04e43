"""Phases that set up maintenance."""
