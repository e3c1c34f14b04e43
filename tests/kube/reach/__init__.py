COVERS = (
    "sloth/runtime/api_access.py",
    "sloth/runtime/api_transport.py",
    "sloth/runtime/direct_route.py",
    "sloth/ssh/api_tunnel.py",
)
