"""Kubeconfigs, records and nodes for tests of many clusters."""

import asyncio
import functools
import json

from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.runtime.load_spec_and_state import state_of
from sloth.testing.kube import TOKEN


def in_loop(test):
    """Run an async test."""

    @functools.wraps(test)
    def run(*args, **kwargs):
        asyncio.run(asyncio.wait_for(test(*args, **kwargs), 120))

    return run


def write_kubeconfig(servers, user=None):
    """A context for each name and address."""
    return json.dumps(
        {
            "current-context": next(iter(servers)),
            "clusters": [{"name": name, "cluster": {"server": url}} for name, url in servers.items()],
            "users": [{"name": "me", "user": user or {"token": TOKEN}}],
            "contexts": [{"name": name, "context": {"cluster": name, "user": "me"}} for name in servers],
        }
    )


def save_record(options, name, url, **fields):
    state = state_of(options, name)
    state.lock("up")
    try:
        state.save(Record(cluster=name, kubeconfig=Secret(write_kubeconfig({name: url})), **fields))
    finally:
        state.unlock()


def add_node(kube, name, *, ready=True):
    status = {"conditions": [{"type": "Ready", "status": str(ready)}]}
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": {}, "status": status}
    with kube.state.lock:
        kube.state.create(kube.state.resource("", "v1", "nodes"), "", node, "kubelet")
