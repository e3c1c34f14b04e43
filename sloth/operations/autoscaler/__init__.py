"""`sloth autoscaler`: the provider that Kubernetes' cluster-autoscaler asks for nodes."""
