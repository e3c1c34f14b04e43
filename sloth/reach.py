"""Connects programs to a cluster that sloth created: `connection(Options(cluster="shop"), via_ssh=True)`."""

from sloth.runtime.api_access import connection

__all__ = ["connection"]
