"""Defines the advice that sloth shows whenever a user passes a Docker Compose file."""

COMPOSE_ADVICE = 'each of its services becomes a few lines of the spec: see "From a Compose file" in docs/guide/publish.md'
COMPOSE_HINT = "list the values of an application with `sloth addons show app`"  # a bare command would get the same file
