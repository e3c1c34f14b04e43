"""Applications in a toy cluster, mostly with the real API server."""

COVERS = ("sloth/addon_manager", "sloth/applications", "addons")
