"""For programs that import it from here: `sloth.kube.audit.log`."""

from sloth.kube.audit.log import AuditLog

__all__ = ["AuditLog"]
