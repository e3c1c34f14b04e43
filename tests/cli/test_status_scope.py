"""A healthy cluster may be out of its clients' reach, so the output names what no probe has passed through."""

import yaml

COVERS = ("sloth/operations/health/print_command_output.py", "sloth/operations/health/problem_summary.py")


def test_the_name_of_the_api_is_not_passed_off_as_checked(world, sloth, envelope):
    document = yaml.safe_load(world.spec.read_text())
    document["spec"]["kubernetes"] = {"api": {"hostname": "api.shop.example"}}
    world.spec.write_text(yaml.safe_dump(document))
    assert sloth("up", "--yes").exit_code == 0
    for verb in ("status", "health"):
        assert "not checked: the API's DNS name" in sloth(verb, "--verbose").stdout
        assert envelope(verb)[1]["data"]["unchecked"] == ["DNS name"]
