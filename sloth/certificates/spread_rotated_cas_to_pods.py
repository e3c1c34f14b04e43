"""Defines the steps that distribute CAs through Kubernetes during a CA rotation.

Pods read the authorities when they start and must be rolled: kubernetes.io, "Manual Rotation of CA Certificates". The controller
manager maintains a ConfigMap `kube-root-ca.crt` in each namespace: kubernetes.io, "Certificates and Certificate Signing
Requests".
"""

from __future__ import annotations

from shlex import quote

from sloth.certificates.ca_rotation_stages import Authority, Rotation
from sloth.model.node_step_types import Do, Wait
from sloth.node_setup.admin_kubectl_commands import WHY, Admin
from sloth.node_setup.file_templates import Texts

_TEXTS = Texts(__package__)


def published(authority: Authority, rotation: Rotation, admin: Admin) -> Wait:
    """Wait until every namespace has this stage's bundle, which the controller manager writes after its restart.

    The second line of a certificate's text contains its serial number and identifies it.
    """
    old, new = (text.splitlines()[1] for text in (authority.old, authority.new))
    listed = f"kubectl get configmaps -A --field-selector metadata.name=kube-root-ca.crt -o yaml {admin.quick}"
    fine = f"n && n == new && {'n == old' if rotation.stage == 'trust' else '!old'}"
    lines = f'/^ *name: kube-root-ca.crt$/ {{n++}} index($0, "{new}") {{new++}} index($0, "{old}") {{old++}}'
    count = f"{lines} END {{exit !({fine})}}"
    return Wait(
        title="wait until every namespace has the CAs",
        until=f"{listed} | awk '{count}'",
        timeout=180.0,
        diagnose=f"{listed} | grep -c BEGIN; {WHY}",
        hint="kubectl get configmaps -A --field-selector metadata.name=kube-root-ca.crt",
    )


def restart_workloads(rotation: Rotation, admin: Admin) -> Do:
    """Roll the pods of every Deployment, DaemonSet and StatefulSet that the rotation does not spare, once per rotation."""
    spared = quote("\n".join(rotation.spared))
    script = _TEXTS.text("restart-workloads.sh", QUICK=admin.quick, FLAGS=admin.flags, ID=rotation.id, SPARED=spared)
    return Do(
        title="recreate the pods of workloads",
        run=f"(\n{script})",
        timeout=1800.0,
        hint="kubectl get pods -A -o wide",
    )
