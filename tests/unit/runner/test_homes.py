from tests.runner.homes import new_home

COVERS = ("tests/runner/homes.py",)


def test_a_suite_gets_the_tests_settings_but_no_credentials(tmp_path):
    credentials = dict.fromkeys(["HCLOUD_TOKEN", "AWS_PROFILE", "SLOTH_PASSPHRASE", "SLOTH_MODEL_KEY", "KUBECONFIG"], "mine")
    with new_home({"HOME": str(tmp_path), "SLOTH_TEST_DOWNLOADS": "1", **credentials}) as env:
        assert env["SLOTH_TEST_DOWNLOADS"] == "1"
        assert not credentials.keys() & env.keys()
