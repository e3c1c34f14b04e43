"""Who may call, and what is refused."""

from dataclasses import replace

import grpc
import pytest

from sloth.errors import CredentialsError
from sloth.model.secret import Secret
from sloth.operations.autoscaler.read_env_file import read_variables
from tests.unit.autoscaler.standin import secret_of


def test_only_the_current_certificate_of_this_cluster_is_accepted(scaled):
    record = scaled.world.state.load()
    own, other = secret_of(record), secret_of(replace(record, mesh_seed=Secret("of another cluster")))
    assert own == secret_of(record), "a second `up` has nothing to change"
    scaled.up("values: {", "values: {generation: 2, ")
    scaled.worker.refresh()
    new = secret_of(scaled.world.state.load())
    assert scaled.connect(new).loop().groups
    for files in (own, other, {**new, "tls.key": "", "tls.crt": ""}):
        with pytest.raises(grpc.RpcError, match="UNAVAILABLE"):
            scaled.connect({**files, "ca.crt": new["ca.crt"]}).call("NodeGroups")


def test_calls_beyond_the_limits_change_nothing(scaled):
    for method, fields, why in (
        ("IncreaseSize", {"id": "cp", "delta": 2}, "not autoscaled"),
        ("IncreaseSize", {"id": "work", "delta": 3}, "at most 3"),
        ("IncreaseSize", {"id": "work", "delta": -1}, "cannot grow"),
        ("DecreaseTargetSize", {"id": "work", "delta": -1}, "0 requests"),
        ("DeleteNodes", {"id": "work", "nodes": [{"name": "work-1"}]}, "minimum"),
        ("DeleteNodes", {"id": "work", "nodes": [{"name": "cp-1"}]}, "no node cp-1"),
        ("DeleteNodes", {"id": "batch", "nodes": [{"name": "work-1"}]}, "no node work-1"),
        ("DeleteNodes", {"id": "work", "nodes": [{}]}, "no node"),
    ):
        with pytest.raises(grpc.RpcError, match=why):
            scaled.caller.call(f"NodeGroup{method}", **fields)
    assert scaled.scale() == ["work-1"]


def test_the_id_of_a_fulfilled_request_deletes_no_node(scaled):
    """cluster-autoscaler keeps lists of instances for two minutes."""
    scaled.caller.loop({"batch": 1})
    (ident,) = scaled.caller.loop().unregistered
    scaled.worker.step()
    scaled.caller.loop()
    with pytest.raises(grpc.RpcError, match="no node"):
        scaled.caller.call("NodeGroupDeleteNodes", id="batch", nodes=[{"name": ident, "providerID": ident}])


def test_serve_refuses_a_used_port_and_wrong_input(scaled, envelope):
    for words, code in (
        (("--listen", f"127.0.0.1:{scaled.port}"), "autoscaler/listen"),
        (("--listen", "8086"), "autoscaler/listen"),
        (("--env-file", "absent"), "credentials/file"),
        (("--cluster", "other"), "usage/unknown-cluster"),
    ):
        assert envelope("autoscaler", "serve", *words)[1]["errors"][0]["code"] == code


def test_an_env_file_is_text_and_its_errors_show_no_line(tmp_path):
    path = tmp_path / "env"
    path.write_text("# state\nA=s3://b?x=$HOME\n\nexport B='{\"k\": 1}'\n")
    assert read_variables(path) == {"A": "s3://b?x=$HOME", "B": '{"k": 1}'}
    path.write_text("A=1\nhunter2\nB = 2")
    with pytest.raises(CredentialsError, match=r"NAME=VALUE in line 2, 3$"):
        read_variables(path)
