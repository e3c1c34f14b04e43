"""The label and the annotation that mark the objects of a tenant."""

TENANT_LABEL = "sloth.dev/tenant"
DOMAINS_ANNOTATION = "sloth.dev/domains"  # on the Namespace, which the members cannot edit
