"""Evaluates a cluster's health from the data that its nodes report, using pure functions.

A value that cannot be read is reported as unknown, never as healthy.
"""
