"""Which settings of a pod reach into its node."""

from sloth.kube.pod_security_violations import list_host_access


def test_only_capabilities_beyond_the_baseline_count():
    container = {"name": "app", "securityContext": {"capabilities": {"add": ["NET_BIND_SERVICE", "SYS_ADMIN"]}}}
    assert list_host_access({"spec": {"containers": [container]}}) == {"capability SYS_ADMIN"}
