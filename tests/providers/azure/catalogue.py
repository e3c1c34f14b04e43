"""Azure's answers that do not depend on what the subscription holds."""

import base64
import json

from tests.clouds.fakes.azure import IMAGES
from tests.providers.azure.aks import VERSIONS
from tests.providers.azure.resources import GUID, REGION
from tests.providers.tree import ApiError


def _encode(value):
    return base64.b64encode(json.dumps(value).encode()).decode()


_CLAIMS = _encode({"oid": GUID, "tid": GUID, "appid": GUID}).rstrip("=")
_ZONES = [{"logicalZone": zone, "physicalZone": f"{REGION}-az{zone}"} for zone in "123"]
_USER = {"token": "test-admin-token", "client-certificate-data": _encode("certificate"), "client-key-data": _encode("admin-key")}
_KUBECONFIG = {
    "apiVersion": "v1",
    "clusters": [{"name": "shop", "cluster": {"server": "https://127.0.0.1", "certificate-authority-data": _encode("ca")}}],
    "users": [{"name": "admin", "user": _USER}],
}

# Both by the last part of the path, in lower case.
PUBLIC = {
    "token": {"access_token": f"e30.{_CLAIMS}.x", "expires_in": 86400, "token_type": "Bearer"},
    "endpoints": {"cloudEndpoint": {"public": {"endpoint": "management.azure.com", "locations": [REGION, "northeurope"]}}},
}
FIXED = {
    "providers": {"value": [{"namespace": "Microsoft.Compute", "registrationState": "Registered"}]},
    "locations": {
        "value": [
            {
                "name": REGION,
                "displayName": "West Europe",
                "metadata": {"regionType": "Physical"},
                "availabilityZoneMappings": _ZONES,
            }
        ]
    },
    "orchestrators": {
        "properties": {"orchestrators": [{"orchestratorType": "Kubernetes", "orchestratorVersion": patch} for patch in VERSIONS]}
    },
    "availableagentpoolversions": {"properties": {"agentPoolVersions": [{"kubernetesVersion": patch} for patch in VERSIONS]}},
    "listclusterusercredential": {"kubeconfigs": [{"name": "clusterUser", "value": _encode(_KUBECONFIG)}]},
}


def list_image_versions(path):
    *_, publisher, _, _, _, offer, _, sku, _ = path.split("/")
    version = IMAGES.get((publisher, offer, sku))
    if version is None:
        raise ApiError(404, "NotFound", "Artifact: VMImage was not found.")
    return [{"name": version, "location": REGION, "id": f"{path}/{version}"}]
