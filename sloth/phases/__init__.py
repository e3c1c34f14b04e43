"""Contains the phases that workflows are built from, one per module.

A phase's `run` method is a generator. It yields requests, such as scripts to run on nodes, and the runner carries them out.
"""
