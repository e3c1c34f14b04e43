"""Manages the write-ahead log (WAL) archives that allow point-in-time recovery of `use: postgres` databases.

See docs/decisions/0102-write-ahead-log.md.
"""
