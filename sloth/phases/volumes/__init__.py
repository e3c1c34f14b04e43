"""Phases that guard and migrate volumes."""
