COVERS = (
    "sloth/runtime/connect_kubernetes_client.py",
    "sloth/runtime/kube_transport_for_phases.py",
    "sloth/runtime/api_route_with_fallback.py",
    "sloth/ssh/api_tunnel.py",
)
