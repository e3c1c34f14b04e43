"""Questions that several modules ask a real cluster."""


def unschedulable(bed, node):
    return bed.kubectl("get", "node", node, "-o", "jsonpath={.spec.unschedulable}") == "true"


def error_of(bed, *words, code):
    (error,) = bed.json(*words, code=code)["errors"]
    return error


def etcdctl(bed, node, *words):
    """etcdctl on a control-plane node, past sloth."""
    pki = "/etc/kubernetes/pki/etcd"
    certs = f"--cacert {pki}/ca.crt --cert {pki}/healthcheck-client.crt --key {pki}/healthcheck-client.key"
    return bed.inside(node, f"etcdctl {' '.join(words)} --endpoints=https://127.0.0.1:2379 {certs}")


def etcd_members(bed, node):
    """Name and whether it is a learner, as that node's etcd has them."""
    listed = etcdctl(bed, node, "member", "list", "-w", "simple")
    return {fields[2]: fields[5] for fields in (line.split(", ") for line in listed.splitlines())}
