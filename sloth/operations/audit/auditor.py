"""For programs that import it from here: `sloth.kube.audit.auditor`."""

from sloth.kube.audit.auditor import Auditor, describe, person, result_of

__all__ = ["Auditor", "describe", "person", "result_of"]
