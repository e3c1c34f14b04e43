"""Phases that check, prepare and uninstall hosts."""
