"""Provides the fixed set of read-only probes that the assistant can run to investigate a problem.

A probe targets a cluster object, never a host or command that the caller supplies.
"""
