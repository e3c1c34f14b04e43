COVERS = ("sloth/addon_manager", "sloth/applications", "addons")
