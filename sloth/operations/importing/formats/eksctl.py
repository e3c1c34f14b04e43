"""Converts an eksctl ClusterConfig to the spec of an EKS cluster. The fields follow the examples in eksctl-io/eksctl."""

from __future__ import annotations

import re

from sloth.operations.importing import common_kubernetes_settings
from sloth.operations.importing.draft_spec import Draft, Item, SpecLocation, spec_location
from sloth.operations.importing.group_nodes_into_pools import WORKER, Profile, add_pool, import_autoscaling
from sloth.operations.importing.helm_values_without_secrets import may_have_secret
from sloth.operations.importing.setting_with_file_and_line import Setting, build_setting
from sloth.operations.importing.yaml_reader import read_embedded_yaml

_ZONE = re.compile(r"[a-z]{2}(-[a-z]+)+-[0-9][a-z]")
_WITHOUT_ZONE_B = ("ap-northeast-1", "us-west-1")  # for many accounts
_ADDON_VERSION = re.compile(r"latest|v\d+\.\d+\.\d+-eksbuild\.\d+")
_BUILT_IN = ("vpc-cni", "coredns", "kube-proxy", "snapshot-controller", "aws-ebs-csi-driver", "eks-pod-identity-agent")
_DEFAULT_DISK = 80  # eksctl's, in GiB
_NO_ARN = "sloth attaches policies by ARN: create this one, and add it to `policies`"
_BOUNDARY = "the role has a permissions boundary; set providers.aws.permissionsBoundary, then add its policies"
_PRIVATE = "spec.access.api allows nobody until you list private networks, and set kubernetes.clusterEndpoints.publicAccess"
_SUSPECT = "a value may be a secret; write them as a map in spec.kubernetes.addons, under `configurationValues`"
_DENIES = "the role also has an inline policy, which may deny what these allow"


def matches_format(document: Setting) -> bool:
    """Whether the document is eksctl's."""
    return document["apiVersion"].text.startswith("eksctl.io/") and document["kind"].text == "ClusterConfig"


def convert_to_draft(draft: Draft, document: Setting) -> None:
    """Fill the draft from an eksctl ClusterConfig."""
    for setting in document.walk():
        setting.ignores_case = True  # as Go's reader of JSON
    common_kubernetes_settings.import_cluster_name(draft, document["metadata.name"], "eks")
    common_kubernetes_settings.import_version(draft, "eks", document["metadata.version"])
    draft.note("if the old cluster is in the same account and region, give this one another metadata.name")
    draft.put(spec_location("protect"), document["deletionProtection"].switch, document["deletionProtection"])
    draft.copy(spec_location("providers.aws.region"), document["metadata.region"])
    draft.copy(spec_location("network.services"), document["kubernetesNetworkConfig.serviceIPv4CIDR"])
    support = document["upgradePolicy.supportType"]
    draft.put(spec_location("kubernetes.support"), support.text.lower(), support)
    draft.skip_same_as_sloth(
        document, {"kubernetesNetworkConfig.ipFamily": "IPv4", "privateCluster.enabled": False, "iam.withOIDC": False}
    )
    for key, value in document["metadata.tags"].fields.items():
        draft.copy(("metadata", "labels", key), value)
    _import_api_access(draft, document)
    _import_vpc(draft, document["vpc"])
    draft.copy_all(spec_location("kubernetes.clusterLogging.enableTypes"), document["cloudWatch.clusterLogging.enableTypes"])
    draft.copy(spec_location("kubernetes.secretsEncryption.keyARN"), document["secretsEncryption.keyARN"])
    groups = [group for name in ("managedNodeGroups", "nodeGroups") for group in document[name]]
    windows = [group for group in groups if group["amiFamily"].text.startswith("Windows")]
    draft.lose("sloth has no Windows nodes", *windows)
    groups = [group for group in groups if group.fields and group not in windows]
    if document["nodeGroups"]:
        draft.note("self-managed node groups become managed ones")
    pools = [_import_node_group(draft, document, group) for group in groups]
    if not any(_can_run_coredns(draft, pool) for pool in pools):
        draft.note("CoreDNS needs Linux nodes without taints, so the spec has a further pool of two, which cost money")
        is_private = all(draft.get((*pool, "public")) is False for pool in pools)
        _import_node_group(draft, document, build_setting({"privateNetworking": is_private}, "", "", 0))
    draft.put(spec_location("providers.aws.disk"), _DEFAULT_DISK)
    _import_pod_identities(draft, document["iam"])
    for entry in document["accessConfig.accessEntries"]:
        _import_cluster_admin(draft, entry)
    for addon in document["addons"]:
        if addon["name"].text in _BUILT_IN:
            _import_addon(draft, addon)
        else:
            draft.lose("add-ons of EKS are not carried over; `sloth addons list` shows those of sloth", addon)


def _import_addon(draft: Draft, addon: Setting) -> None:
    name, version, values = addon["name"], addon["version"], read_embedded_yaml(addon["configurationValues"])
    has_version = bool(_ADDON_VERSION.fullmatch(version.text))
    has_values = bool(values.fields) and not may_have_secret(draft, values)
    if not has_version:
        draft.lose("spec.kubernetes.addons takes `latest` or a whole version, such as v1.20.4-eksbuild.1", version)
    if not has_values:
        draft.lose(_SUSPECT, values)
    if not (has_version or has_values):
        draft.skip("EKS installs it", name)
        return
    location = spec_location("kubernetes.addons", Item(name.text))
    draft.put(location, {"name": name.text}, name)
    if has_version:
        draft.copy((*location, "version"), version)
    if has_values:
        draft.put((*location, "configurationValues"), values.plain(), *values.walk())


def _import_api_access(draft: Draft, document: Setting) -> None:
    private = document["privateCluster.enabled"]
    public = document["vpc.clusterEndpoints.publicAccess"]
    closing = [setting for setting, opens in ((private, False), (public, True)) if setting and setting.switch is not opens]
    if closing:
        draft.lose(_PRIVATE, *closing)
        common_kubernetes_settings.import_allowed_networks(draft, "api", Setting())
    elif document["vpc.publicAccessCIDRs"]:
        common_kubernetes_settings.import_allowed_networks(draft, "api", document["vpc.publicAccessCIDRs"])
    else:
        draft.note("spec.access.api allows only this machine; eksctl allows everybody")
    draft.skip_same_as_sloth(document["vpc.clusterEndpoints"], {"publicAccess": True, "privateAccess": True})


def _import_vpc(draft: Draft, vpc: Setting) -> None:
    subnets = [subnet for side in ("private", "public") for subnet in vpc["subnets"][side].children() if subnet["id"]]
    if not subnets and not vpc["id"]:
        draft.copy(spec_location("providers.aws.network"), vpc["cidr"])
        return
    ids = [subnet["id"] for subnet in subnets]
    texts = list(dict.fromkeys(setting.text for setting in ids))
    # The placeholders are valid and do not exist, so that `up` stops instead of creating a VPC with a way to the internet.
    draft.copy(spec_location("providers.aws.existing.vpc"), vpc["id"], fallback="vpc-00000000")
    draft.put(spec_location("providers.aws.existing.subnets"), texts or None, *ids, fallback=["subnet-00000000"], restricts=True)
    draft.copy(spec_location("providers.aws.network"), vpc["cidr"], fallback="192.168.0.0/16")
    if not vpc["cidr"].text:
        draft.note("the file does not name the CIDR of the VPC: correct spec.providers.aws.network")
    draft.skip("sloth reads it from the subnet", *(subnet[key] for subnet in subnets for key in ("cidr", "az")))


def _import_node_group(draft: Draft, document: Setting, group: Setting) -> SpecLocation:
    profile = Profile(WORKER, [])
    profile.add_labels(group["labels"])
    for key, taint in group["taints"].fields.items():
        profile.add_taint(f"{key}={taint.text}" if ":" in taint.text else f"{key}:{taint.text}", taint)
    if not group["taints"].fields:
        profile.add_taints(group["taints"])
    pool = add_pool(draft, "aws", [profile], group["name"])
    mix = group["instancesDistribution"]
    sizes = group["instanceTypes"] or mix["instanceTypes"] or group["instanceType"]
    draft.put((*pool, "size"), _to_scalar_or_list([size.text for size in sizes]), *sizes, fallback="m5.large")
    private = group["privateNetworking"] or document["privateCluster.enabled"]
    is_public = private.switch is False if private else _has_public_subnets(document["vpc.subnets"], group["subnets"])
    _import_zones(draft, pool, document, group, "public" if is_public else "private")
    if private or not is_public:
        draft.put((*pool, "public"), is_public, private, fallback=False, restricts=True)
    draft.put((*pool, "spot"), group["spot"].switch, group["spot"])
    base, share = (mix[f"onDemand{key}Capacity"] for key in ("Base", "PercentageAboveBase"))
    if share.number == 0 and (not base or base.number == 0):
        draft.put((*pool, "spot"), True, base, share)
    _import_node_count(draft, pool, document, group)
    draft.put((*pool, "disk"), group["volumeSize"].number, group["volumeSize"])
    draft.skip_same_as_sloth(group, {"ssh.allow": False, "amiFamily": "AmazonLinux2023"})
    draft.lose("sloth runs no commands on the nodes of EKS", group["preBootstrapCommands"], group["overrideBootstrapCommand"])
    if document["vpc.id"]:  # groups are of no use in a new VPC
        draft.copy_all((*pool, "securityGroups"), group["securityGroups.attachIDs"])
    iam = group["iam"]
    if why := _find_role_restriction(iam["instanceRolePermissionsBoundary"], iam["attachPolicy"]):
        draft.lose(why, iam["attachPolicyARNs"])
    else:
        draft.copy_all((*pool, "policies"), iam["attachPolicyARNs"])
    draft.lose(_NO_ARN, iam["attachPolicy"])
    for name, wanted in iam["withAddonPolicies"].fields.items():
        if wanted.switch is False:
            draft.skip("it is off", wanted)
        elif name != "autoScaler":
            draft.lose("give its pods a role in spec.kubernetes.identities, with the ARN of such a policy", wanted)
    return pool


def _can_run_coredns(draft: Draft, pool: SpecLocation) -> bool:
    taints = [entry.value for location, entry in draft.entries.items() if location[:-1] == (*pool, "taints")]
    nodes = draft.get((*pool, "count")) or (draft.get((*pool, "autoscale")) or {}).get("min")
    return bool(nodes) and all(taint.endswith("PreferNoSchedule") for taint in taints)


def _has_public_subnets(subnets: Setting, chosen: Setting) -> bool:
    """Whether a group without `privateNetworking` is known to be in public subnets."""
    public = {*subnets["public"].fields, *(subnet["id"].text for subnet in subnets["public"].children())}
    return all(name.text in public for name in chosen) and bool(public or not subnets["private"])


def _to_scalar_or_list(texts: list[str]) -> str | list[str] | None:
    unique = list(dict.fromkeys(texts))
    return unique[0] if len(unique) == 1 else unique or None


def _find_role_restriction(boundary: Setting, inline: Setting) -> str:
    """Return the reason why a role with only the attached policies could be allowed more than the old role, or ""."""
    if boundary:
        return _BOUNDARY
    return _DENIES if any(inner.unknown or "Deny" in inner.text for inner in inline.walk()) else ""


def _import_zones(draft: Draft, pool: SpecLocation, document: Setting, group: Setting, side: str) -> None:
    written = group["availabilityZones"] or document["availabilityZones"]
    for zone in document["availabilityZones"]:
        zone.remark = "the cluster's zones follow from those of its pools"
    subnets = document["vpc.subnets"][side].fields
    of_subnets = filter(_ZONE.fullmatch, (subnet["az"].text or name for name, subnet in subnets.items()))
    zones = [zone.text for zone in written] or list(of_subnets)
    region = draft.get(spec_location("providers.aws.region"))
    region = region if _ZONE.fullmatch(f"{region}a") else "us-west-2"  # eksctl's default
    fallback = [f"{region}{letter}" for letter in ("ac" if region in _WITHOUT_ZONE_B else "ab")]
    if not draft.put((*pool, "location"), _to_scalar_or_list(zones), *written, fallback=fallback):
        draft.note(f"pools without zones are in {' and '.join(fallback)}; your account, and an existing VPC, must have both")


def _import_node_count(draft: Draft, pool: SpecLocation, document: Setting, group: Setting) -> None:
    least, wanted, most = (group[key] or group["scalingConfig"][key] for key in ("minSize", "desiredCapacity", "maxSize"))
    count = next((setting.number for setting in (wanted, least) if setting.number is not None), min(most.number or 2, 2))
    signs = [group["iam.withAddonPolicies.autoScaler"], group["tags"].fields.get("k8s.io/cluster-autoscaler/enabled", Setting())]
    signs += [account["wellKnownPolicies.autoScaler"] for account in document["iam.serviceAccounts"]]
    signs = [sign for sign in signs if sign.switch]
    limits = {"min": least.number if least else count, "max": most.number if most else count}
    if signs and limits["min"] != limits["max"] and import_autoscaling(draft, pool, limits, wanted, least, most):
        common_kubernetes_settings.add_addon(draft, "eks-autoscaler", *signs)
        return
    for setting in (least, wanted, most):
        if setting and setting.number != count:
            draft.lose("the file names no autoscaler, so the pool has a fixed `count`; `autoscale` takes limits", setting)
    draft.put((*pool, "count"), count, least, wanted, most, fallback=count)


def _import_pod_identities(draft: Draft, iam: Setting) -> None:
    if iam["withOIDC"].switch:
        draft.lose("pods get roles through Pod Identity; roles that trust the old OIDC provider do not work", iam["withOIDC"])
    for account in (*iam["serviceAccounts"], *iam["podIdentityAssociations"]):
        name = account["metadata.name"] or account["serviceAccountName"]
        namespace = account["metadata.namespace"] or account["namespace"]
        policies = account["attachPolicyARNs"] or account["permissionPolicyARNs"]
        role = account["attachRoleARN"] or account["roleARN"]
        inline = account["attachPolicy"] or account["permissionPolicy"]
        why = _find_role_restriction(account["permissionsBoundary"] or account["permissionsBoundaryARN"], inline)
        if account["policy"] or account["targetRoleARN"]:
            why = "sloth has neither session policies nor target roles, and the role alone could allow more"
        if why or not (policies or role):
            draft.lose(why or "sloth attaches policies by ARN: create one, and add it to kubernetes.identities", account)
            continue
        draft.lose(_NO_ARN, inline, account["wellKnownPolicies"])
        rights = {"role": role.text} if role else {"policies": [policy.text for policy in policies]}
        identity = {"namespace": namespace.text or "default", "serviceAccount": name.text, **rights}
        draft.put(
            spec_location("kubernetes.identities", Item((namespace.text, name.text))),
            identity,
            name,
            namespace,
            *(role or policies),
        )
        draft.note("sloth creates no ServiceAccounts for `identities`, and an existing role must trust pods.eks.amazonaws.com")


def _import_cluster_admin(draft: Draft, entry: Setting) -> None:
    for policy in entry["accessPolicies"]:
        arn, scope = (policy[path] for path in ("policyARN", "accessScope.type"))
        if arn.text.endswith("/AmazonEKSClusterAdminPolicy") and scope.text == "cluster":
            draft.append(spec_location("kubernetes.admins"), entry["principalARN"].text, entry["principalARN"], arn, scope)
            return
    draft.lose("spec.kubernetes.admins would give it more permissions than it has", entry)
