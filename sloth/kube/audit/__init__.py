"""Writes, displays and verifies the audit log of changes to a cluster.

An entry is written before and after each call. The entries form a chain, so that later edits can be detected.
"""
