"""`sloth kubeconfig --token`: the credential plugin that a managed cluster's kubeconfig names."""

from __future__ import annotations

import json
import time

from sloth.errors import UsageError
from sloth.managed.api_connection import EXEC_VERSION
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.connect_kubernetes_client import load_admin_kubeconfig, parse_kubeconfig
from sloth.runtime.set_up_managed_cluster_access import make_recorded_tokens


def issue_exec_credential(options: Options, *, alone: bool) -> Outcome:
    """Return a token as an ExecCredential (see "client-go credential plugins" on kubernetes.io). Raises SlothError."""
    if not alone:
        summary = "--token takes no other option: it is always that of your cloud credentials"
        raise UsageError("kubeconfig/options", summary, hint="sloth kubeconfig --help")
    record, text = load_admin_kubeconfig(options)
    if not (record.managed and parse_kubeconfig(text).plugin):
        raise UsageError("kubeconfig/none", f"{record.cluster} takes a certificate, not a token", hint="sloth kubeconfig")
    token = make_recorded_tokens(options, record).get()
    until = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(token.expires))
    data = {
        "apiVersion": EXEC_VERSION,
        "kind": "ExecCredential",
        "status": {"token": token.value.reveal(), "expirationTimestamp": until},
    }
    return Outcome("Token", data=data, text=json.dumps(data))
