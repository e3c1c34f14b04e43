# Written by `make sync` from sloth/kube/_async/__init__.py: change that file.
"""Contains the sync client and all of its operations on a cluster.

`make sync` generates the package `sloth.kube._sync` from the asynchronous code.
"""
