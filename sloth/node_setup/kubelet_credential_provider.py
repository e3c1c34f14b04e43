"""Installs the program with which a node's kubelet logs in to its cloud's registry."""

from __future__ import annotations

from sloth.clouds.track_machine_cloud_identity import find_cloud
from sloth.contracts.artifact_install_steps import deliver
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.kubelet_credential_provider import CREDENTIAL_PROVIDERS, CredentialProvider
from sloth.model.node import Node
from sloth.model.node_binary_and_image_types import Need
from sloth.model.node_step_types import Put, Step
from sloth.model.spec import ClusterSpec

_CONFIG = "/etc/sloth/credential-providers.yaml"


def credential_provider_needs(spec: ClusterSpec) -> list[Need]:
    """List the credential provider binaries that the spec asks for, at all of its clouds."""
    providers = (_find_credential_provider(name, spec) for name in dict.fromkeys(pool.provider for pool in spec.pools))
    return [provider.need for provider in providers if provider]


def credential_provider_steps(node: Node, cluster: Cluster) -> list[Step]:
    """Return the steps that install the credential provider's binary and configuration.

    The steps must run before the kubelet's flags are set, because the kubelet exits if either file is missing.
    """
    provider = _find_credential_provider(node.lease.provider, cluster.spec)
    if provider is None:
        return []
    programs = [artifact for artifact in cluster.delivery.artifacts if artifact.name == provider.need.name]
    deliveries = [step for program in programs for step in deliver(program, cluster.delivery)]
    return [*deliveries, Put(path=_CONFIG, content=_render_provider_config(provider), mode=0o600)]


def credential_provider_flags(node: Node, cluster: Cluster) -> dict[str, str]:
    """Return the kubelet's flags, which are also keys of K3s and RKE2. A KubeletConfiguration has no fields for them."""
    if _find_credential_provider(node.lease.provider, cluster.spec) is None:
        return {}
    return {"image-credential-provider-bin-dir": CREDENTIAL_PROVIDERS, "image-credential-provider-config": _CONFIG}


def credential_provider_files(node: Node, cluster: Cluster) -> list[str]:
    """List the files that the kubelet reads only at its start. The binary is not listed, because it is run for each login."""
    return [_CONFIG] if _find_credential_provider(node.lease.provider, cluster.spec) else []


def _find_credential_provider(provider: str, spec: ClusterSpec) -> CredentialProvider | None:
    cloud = find_cloud(provider)
    return cloud.credential_provider(spec) if cloud else None


def _render_provider_config(provider: CredentialProvider) -> str:
    entry = {
        "name": provider.need.name,
        "apiVersion": "credentialprovider.kubelet.k8s.io/v1",
        "matchImages": list(provider.registries),
        "defaultCacheDuration": "0s",  # only for an answer that does not say how long its login lasts
    }
    return yaml_text({"apiVersion": "kubelet.config.k8s.io/v1", "kind": "CredentialProviderConfig", "providers": [entry]})
