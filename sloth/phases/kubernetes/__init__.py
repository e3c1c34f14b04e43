"""Phases that start and configure Kubernetes."""
