"""From the warning about an open bucket to the restore of a backup that was overwritten."""

import pytest

from sloth.backup.storage import open_location
from sloth.object_store.parse_state_url import parse_url
from tests.unit.state.aws_server import BUCKET
from tests.unit.state.conftest import aws, aws_process  # noqa: F401  fixtures

COVERS = (
    "sloth/backup/check_bucket_delete_protection.py",
    "sloth/backup/find_original_bucket_versions.py",
    "sloth/object_store/versioning.py",
)

pytestmark = pytest.mark.needs("openssl", "jq")


def test_printed_command_makes_an_overwritten_backup_restorable(shop, sloth, data, aws):  # noqa: F811
    to = f"s3://{BUCKET}/shop?endpoint={aws.url}"
    shop.configure(to=to, schedule="@daily", accessKey={"env": "AWS_ACCESS_KEY_ID"}, secretKey={"env": "AWS_SECRET_ACCESS_KEY"})
    assert sloth("backup", "schedule", "--enable-versioning", "--policy").exit_code == 2
    assert "sloth backup schedule --enable-versioning" in " ".join(sloth("up").output.split())
    data("backup schedule --enable-versioning")
    shop.claim("db")
    name = data("backup create --volumes")["name"]
    place = open_location(parse_url(to))
    for file, size in place.sizes().items():
        place.write(file, bytes(size))
    verified = data("backup verify")
    assert (verified["state"], len(verified["volumes"])) == ("whole", 1)
    assert data("backup restore --yes")["from"] == name
