"""Connects programs to a cluster that sloth created: `connection(Options(cluster="shop"), via_ssh=True)`."""

from sloth.runtime.connect_kubernetes_client import connection

__all__ = ["connection"]
