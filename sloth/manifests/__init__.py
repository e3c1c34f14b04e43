"""Loads the text of Kubernetes manifests from files, directories, stdin, URLs, kustomizations and Helm charts."""
