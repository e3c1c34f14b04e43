"""For programs that import it from here: `sloth.kube.audit.journal`."""

from sloth.kube.audit.journal import Journal

__all__ = ["Journal"]
