"""Phases that remove, reboot and upgrade nodes."""
