"""`sloth audit`. The log itself is `sloth.kube.audit`; the other modules here are its former import paths."""
