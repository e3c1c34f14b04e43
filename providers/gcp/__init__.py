"""The `gcp` provider, which creates Google Compute Engine instances."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from sloth.api import Abilities, Cloud, ClusterSpec, Credential, Limits, Sdk, Sizing, SystemDisk

# The Pulumi plugin also uses these variables to log in or to impersonate an account (terraform-provider-google,
# provider_reference).
_OTHER_LOGIN_VARIABLES = (
    "GOOGLE_IMPERSONATE_SERVICE_ACCOUNT",
    "GOOGLE_OAUTH_ACCESS_TOKEN",
    "GOOGLE_CLOUD_KEYFILE_JSON",
    "GCLOUD_KEYFILE_JSON",
)


class Gcp(Cloud):
    """Google Cloud: one region, one VPC with one subnet. Locations are zones."""

    name = "gcp"
    reads_id = True
    sdk = Sdk(module="pulumi_gcp", plugin="gcp", extra="gcp")
    abilities = Abilities(
        balancer=True, dns=True, volumes=True, private=True, spot=True, several_locations=True, existing=True, addresses=True
    )
    sizing = Sizing(
        server="machineType",
        volume="size",
        system_disk=SystemDisk(
            option="diskSize",
            default=40,
            minimum=10,
            maximum=2000,
            path="bootDisk.initializeParams.size",
        ),
    )
    fixed_existing = ("project", "network", "subnet")
    role_field = "serviceAccount"
    token_addresses = ("169.254.169.254",)
    price_endpoint = ("GOOGLE_CLOUD_BILLING_CUSTOM_ENDPOINT", "")
    price_wait = 15.0  # the price list cannot be filtered, and has 5,000 items per page
    prices_need_login = True
    similar_sizes = (("e2-{}", "n2-{}", "n2d-{}", "t2d-{}"),)  # newer series may need different disk types
    unfit_addon_secrets = {"credentials": (r"[/~.]|[^{]*\.json$", "a path, not the key itself", "write {file: PATH}")}
    default_image = "ubuntu-24.04"
    bare_images = "debian"  # Google's Debian images lack cloud-init
    fallback_images = ("ubuntu-22.04",)
    finds_image_ids = True
    limits = Limits(max_volume=65536)  # Compute Engine API, Disk.sizeGb
    default_network = "10.130.0.0/16"
    prefixes = (1, 29)  # the limits for a subnet
    names = dict.fromkeys(("address", "volume", "balancer"), (r"[a-z][a-z0-9-]{0,62}", "begin with a letter, up to 62 follow"))
    arm_sizes = "(t2a|c4a|n4a)-"
    first_zone = "-b"  # some regions have no zone `a`
    example = {"size": "e2-standard-2", "location": "europe-west3-a"}
    sealed = {"gcp:compute/instance:Instance": ("metadata",)}
    ssh_keys = {}  # the key is only in the user-data
    # Google's guest agent would generate new host keys at first boot, which sloth could not verify (guest-agent, README:
    # InstanceSetup).
    files = {"/etc/default/instance_configs.cfg": "[InstanceSetup]\nset_host_keys = false\n"}
    credentials = (
        Credential("GOOGLE_CREDENTIALS", "credentials", "JSON key of a service account", ways=("key",),
                   rivals=_OTHER_LOGIN_VARIABLES),
        Credential("GOOGLE_APPLICATION_CREDENTIALS", what="File with a key or other credentials", secret=False, ways=("file",),
                   rivals=_OTHER_LOGIN_VARIABLES),
        Credential("GOOGLE_PROJECT", "project", "Id of the project", secret=False, account=True, also=("GOOGLE_CLOUD_PROJECT",)),
    )  # fmt: skip
    credentials_hint = "export GOOGLE_PROJECT=ID, and log in: docs/clouds/gcp.md"
    finds_login = True
    starts = {"gcp:compute/instance:Instance": ("desired_status", "RUNNING", "TERMINATED")}
    power_on = "gcloud compute instances start {id:/5} --zone {id:/3} --project {id:/1}"
    faults = (
        # Kubernetes controllers leave firewall rules named k8s… in the cluster's network. The user's rules have other names.
        (r"'projects/([\w.:-]+)/global/networks/([a-z0-9-]+)' is already being used by '[^']*/firewalls/", "in-use",
         r"gcloud compute firewall-rules delete --project \1 $(gcloud compute firewall-rules list --project \1 "
         r"--filter 'network~/\2$ AND name~^k8s' --format 'value(name)')"),
        (r"resourceNotReady", "in-use", "wait a minute, then run the command again"),
        (r"could not find default credentials", "no-credentials", "gcloud auth application-default login"),
        (r"invalid_rapt|reauth related error", "credentials", "gcloud auth application-default login"),
        (r"invalid_grant|error parsing credentials", "credentials", ""),
        (r"SERVICE_DISABLED|accessNotConfigured|API has not been used", "credentials", "enable the API named in the message"),
        (r"RESOURCE_POOL_EXHAUSTED|STOCKOUT|does not have enough resources", "capacity", ""),
        (r"alreadyExists|already exists", "conflict", "wait a minute until the search index is updated, then `sloth up`"),
    )  # fmt: skip

    def region(self, location: str) -> str:
        """Return the region of a zone, such as `europe-west3` for `europe-west3-a`. A subnet covers a single region."""
        return location.rpartition("-")[0]

    def addon_facts(self, spec: ClusterSpec, values: Mapping[str, Any]) -> Mapping[str, str]:
        """Return the network names for gcp.conf. `settings` contains additional lines."""
        existing = self.options(spec).get("existing", {})
        return {
            "networkName": existing.get("network", f"{spec.name}-network"),
            "subnetName": existing.get("subnet", f"{spec.name}-subnet"),
            "settings": f"\nnetwork-project-id = {existing['project']}" if "project" in existing else "",
        }


PLUGIN = Gcp()
