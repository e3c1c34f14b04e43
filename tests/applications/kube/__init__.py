"""Applications in a toy cluster, mostly with the real API server."""

COVERS = ("sloth/catalogue", "sloth/applications", "addons")
