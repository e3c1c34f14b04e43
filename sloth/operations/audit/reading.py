"""For programs that import it from here: `sloth.kube.audit.reading`."""

from sloth.kube.audit.reading import Verdict, entries, verify

__all__ = ["Verdict", "entries", "verify"]
