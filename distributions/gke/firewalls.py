"""Lists the firewall rules that GKE's controllers left in a network. Calls the API directly, as the SDK has no such function."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from urllib.parse import urlencode

from sloth.api import Cloud, ClusterSpec, Found, MachinesError

from .token import send_get_request, token

_API = "https://compute.googleapis.com/compute/v1/"
_KUBERNETES_PREFIXES = ("k8s-", "k8s1-", "k8s2-", "gke-", "gkegw")  # how the names begin; a user's own rule is never deleted
_FIREWALL = "gcp:compute/firewall:Firewall"


def find_leaked_rules(cloud: Cloud, spec: ClusterSpec, network: str) -> Iterator[Found]:
    """List the firewall rules that Kubernetes left in `network`, given as `projects/P/global/networks/N`.

    Raises MachinesError or CredentialsError.
    """
    collection = f"{network.partition('/networks/')[0]}/firewalls"
    url = (os.environ.get("GOOGLE_COMPUTE_CUSTOM_ENDPOINT") or _API) + collection  # the plugin's own variable
    headers = {"Authorization": f"Bearer {token(cloud, spec).value.reveal()}"}
    query: dict[str, str] = {"fields": "items(name,network),nextPageToken"}
    while True:
        answer = send_get_request(f"{url}?{urlencode(query)}", headers)
        if answer.status != 200:
            detail = answer.data.decode(errors="replace")[:2000]
            raise MachinesError("cloud/failed", "gcp: cannot list firewall rules", detail=detail, hint="run the command again")
        page = json.loads(answer.data)
        for rule in page.get("items", ()):
            if rule["network"].endswith(f"/{network}") and rule["name"].startswith(_KUBERNETES_PREFIXES):
                yield Found(
                    kind="firewall", id=f"{collection}/{rule['name']}", name=rule["name"], token=_FIREWALL, parent=network
                )
        if not page.get("nextPageToken"):
            return
        query["pageToken"] = page["nextPageToken"]
