"""Phases that configure and check the mesh."""
