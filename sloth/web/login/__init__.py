"""Authenticates users of the web UI, and programs that have an API token.

A user logs in with the one-time link that `sloth ui` opens, a local account, or OpenID Connect.
"""
