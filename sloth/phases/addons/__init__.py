"""Phases that check and apply addons."""
