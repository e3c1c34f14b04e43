"""An application's bucket on three real nodes. The tests build on each other, in order."""

import json
import secrets

import pytest

from tests.e2e.cluster import Bed, eventually
from tests.e2e.long.addons.images import Image

pytestmark = pytest.mark.timeout(3600)
IMAGE = "sloth.test/uploader:1"
CLAIMS = [f"garage/data-garage-{number}" for number in range(3)]
VALUES = {"image": IMAGE, "entrypoint": ["busybox"], "command": "sleep 86400", "user": 1000, "bucket": "garage"}
CURL = (
    'curl -sSf -m 60 --aws-sigv4 "aws:amz:$AWS_REGION:s3" -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" '
    '-H "x-amz-content-sha256: UNSIGNED-PAYLOAD" "$AWS_ENDPOINT_URL/$BUCKET_NAME/$0" "$@"'
)
CONTENT = secrets.token_hex(5000)  # Garage keeps smaller objects in its metadata


def write_spec(bed, *addons):
    bed.write(workers=2, extra=f"  addons: {json.dumps(addons)}\n")
    bed.spec.write_text(bed.spec.read_text().replace("role: control-plane\n", "role: control-plane\n      schedulable: true\n"))


def request(bed, name, *options):
    return bed.kubectl("exec", "-n", "shop", "deploy/shop", "--", "sh", "-c", CURL, name, *options)


def await_garage(bed):
    def check():
        assert bed.kubectl("get", "statefulset", "garage", "-n", "garage", "-o", "jsonpath={.status.readyReplicas}") == "3"

    eventually(check, timeout=400, every=3)


@pytest.fixture(scope="module")
def bed(tmp_path_factory):
    made = Bed(tmp_path_factory.mktemp("garage"), f"t{secrets.token_hex(3)}")
    try:
        write_spec(made)
        made.up()
        made.sloth("images", "load", str(Image(packages=["busybox-static", "curl"]).write(IMAGE, made.folder)))
        write_spec(made, {"name": "shop", "use": "app", "values": VALUES})
        made.up()
        yield made
    finally:
        made.destroy()


def test_the_application_reaches_its_bucket_and_nothing_else(bed):
    await_garage(bed)
    request(bed, "first", "-X", "PUT", "-d", CONTENT)
    assert request(bed, "first") == CONTENT
    bed.sloth("plan", "--exit-code")
    pods = json.loads(bed.kubectl("get", "pods", "-n", "garage", "-o", "json"))["items"]
    assert len({pod["spec"]["nodeName"] for pod in pods}) == 3
    for port, answer in ((3900, "open"), (3901, "closed"), (3903, "closed")):
        script = f"busybox nc -w 3 {pods[0]['status']['podIP']} {port} -e busybox true && echo open || echo closed"
        assert bed.kubectl("exec", "-n", "shop", "deploy/shop", "--", "sh", "-c", script) == answer


def test_a_restore_brings_back_a_deleted_object(bed):
    bed.sloth("backup", "create")
    request(bed, "first", "-X", "DELETE")
    bed.sloth("volumes", "restore", *CLAIMS, "--yes")
    await_garage(bed)
    assert request(bed, "first") == CONTENT


def test_a_pod_with_an_empty_volume_is_refilled(bed):
    bed.kubectl("delete", "-n", "garage", "pvc/data-garage-0", "pod/garage-0")
    await_garage(bed)
    assert bed.kubectl(
        "exec", "-n", "garage", "garage-0", "--", "/tools/busybox", "find", "/data/blocks", "-size", "+1k", "-type", "f"
    )
    assert request(bed, "first") == CONTENT


def test_a_removal_keeps_the_objects(bed):
    write_spec(bed)
    for name in ("shop", "garage"):
        bed.sloth("addons", "remove", name, "--yes")
    write_spec(bed, {"name": "shop", "use": "app", "values": VALUES})
    bed.up()
    await_garage(bed)
    eventually(lambda: request(bed, "first"), timeout=120, every=3)
    assert request(bed, "first") == CONTENT
