"""Requests to web servers: downloads, identity providers, Vault. The Kubernetes API has its own connections."""
