COVERS = ("sloth/operations/tenants", "sloth/model/tenant_labels.py", "templates/tenants")
