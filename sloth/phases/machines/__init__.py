"""Phases that create and check machines."""
