"""Parses, renders and rolls out the applications and databases that a spec lists as addons, and tracks their revisions."""
