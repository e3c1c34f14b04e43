"""Runs external programs, such as kubectl and helm, with access to a cluster, for `sloth kube with`."""
