"""Annotations and kinds that have a meaning of their own in Kubernetes."""

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
"""kubectl keeps the whole object in it, a Secret's values too."""
KINDS_WITH_CONTENT = frozenset({"Namespace", "CustomResourceDefinition"})
"""With an object of these go objects that nobody has named."""
