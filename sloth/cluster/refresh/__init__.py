"""Brings an outdated record up to date with the running cluster: `sloth state refresh`, and the check after an import."""
