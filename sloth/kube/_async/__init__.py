"""Contains the async client and all of its operations on a cluster.

`make sync` generates the package `sloth.kube._sync` from the asynchronous code.
"""
