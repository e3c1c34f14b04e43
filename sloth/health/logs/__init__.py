"""Finds errors and failed requests in container logs, for the health checks of applications and for the assistant."""
