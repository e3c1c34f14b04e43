"""Implements `sloth autoscaler`, the service that the Kubernetes cluster-autoscaler calls to add and remove nodes."""
