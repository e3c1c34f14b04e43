"""Steps that manage nodes through the Kubernetes API, run on a control-plane node: cordon, uncordon, remove. Pure."""
