"""Formats the figures of the tables."""

from __future__ import annotations


def format_seconds(value: float) -> str:
    digits = 3 if value < 1 else 2 if value < 10 else 1 if value < 100 else 0
    return f"{value:,.{digits}f} s"


def format_memory(value: float) -> str:
    return f"{value:,.0f} MB"
