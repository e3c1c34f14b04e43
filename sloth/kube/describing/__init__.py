"""What `sloth kube describe` prints."""
