"""What init and join do on nodes in every state that a killed run can leave."""

from __future__ import annotations

import hashlib
import json

import pytest
import yaml

from sloth.contracts.distribution import JoinInfo
from sloth.errors import KubernetesError, StepError, TooSlow
from sloth.model.node_step_types import Put, Result
from sloth.model.secret import Secret

from .clusters import KUBEADM, cluster, facts, kubernetes
from .run import Run, run

LOOK = "read the node's state"
RESET = "undo an interrupted join"
OF = cluster(3, 2)
FIRST, SECOND, WORKER = OF.nodes[0], OF.nodes[1], OF.nodes[3]
INFO = JoinInfo(token=Secret("abcdef.0123456789abcdef"), ca_hash="sha256:cafe", certificate_key=Secret("c" * 64))


def init(seen: str) -> Run:
    return run(KUBEADM.first_server(FIRST, OF), {LOOK: seen})


def test_a_bare_node_is_initialised_and_then_stamped() -> None:
    assert init("").titles == [LOOK, "write /etc/kubernetes/sloth-kubeadm.yaml", "kubeadm init", "record the membership"]


def test_a_finished_node_is_never_reset_even_when_its_api_is_down() -> None:
    for seen in ("member", "member\nleft", "member\nanswers\nleft"):
        assert init(seen).titles == [LOOK, "wait for the API server of this node"]


def test_an_unfinished_node_whose_api_answers_is_finished_without_reset() -> None:
    titles = init("answers\nleft").titles
    assert RESET not in titles and "kubeadm init" not in titles
    assert {"kubeadm init phase addon kube-proxy", "kubeadm init phase addon coredns"} <= set(titles)
    assert titles[-1] == "record the membership"


def test_a_half_made_node_is_recreated() -> None:
    titles = init("left").titles
    assert titles.index(RESET) < titles.index("kubeadm init")


def starting(text: str | None = None) -> str:
    """The state of a node on which `kubeadm init` started the kubelet, with this configuration or that of the spec."""
    (put,) = [step for step in init("").steps if isinstance(step, Put)]
    return f"left\nstarted\nattempt {hashlib.sha256((text or str(put.content)).encode()).hexdigest()}"


WAIT, SLOW = "wait for the control plane of the last run", "check whether the API server is slow"
TIMED_OUT = StepError("step/timed-out", "timed out", hint="sloth up")
TOO_SLOW = TooSlow("step/timed-out", "too slow", hint="sloth up --timeout-factor 3")


@pytest.mark.parametrize("seen", [starting(), starting("another spec") + "\nslow"], ids=["not listening yet", "slow"])
def test_init_continues_a_control_plane_that_is_coming_up(seen: str) -> None:
    assert starting().rpartition(" ")[2] in init("").text("kubeadm init"), "an attempt leaves its digest"
    titles = init(seen).titles
    assert RESET not in titles and "kubeadm init" not in titles
    assert titles.index(WAIT) < titles.index("kubeadm init phase addon kube-proxy") < titles.index("record the membership")


def test_init_repeats_an_attempt_with_another_spec_without_waiting() -> None:
    titles = init(starting("another spec")).titles
    assert WAIT not in titles and RESET in titles


def test_init_repeats_an_attempt_whose_control_plane_is_broken() -> None:
    done = run(KUBEADM.first_server(FIRST, OF), {LOOK: starting(), WAIT: TIMED_OUT, SLOW: Result(exit=7)})
    assert done.error is None and done.titles.index(RESET) < done.titles.index("kubeadm init")


@pytest.mark.parametrize("answers", [{WAIT: TOO_SLOW}, {WAIT: TIMED_OUT, SLOW: Result(exit=28)}], ids=["starved", "slow readyz"])
def test_init_never_resets_a_slow_control_plane(answers: dict[str, Result | StepError]) -> None:
    done = run(KUBEADM.first_server(FIRST, OF), {LOOK: starting(), **answers})
    assert isinstance(done.error, TooSlow) and RESET not in done.titles


def test_a_taken_port_is_named_with_its_process_before_anything_is_changed() -> None:
    done = init("port 2379 my etcd 4711")
    assert isinstance(done.error, KubernetesError) and done.error.code == "kubernetes/port-taken"
    assert "2379" in done.error.summary and "my etcd" in done.error.summary and "control-1" in done.error.summary
    assert "4711" in done.error.hint and done.titles == [LOOK]


def test_ports_of_an_own_unfinished_start_are_no_obstacle() -> None:
    assert init("left\nport 6443 kube-apiserver 12").error is None


def join(node: object, seen: str, works: Result | None = None) -> Run:
    answers = {LOOK: seen, "check whether the membership works": works or Result(exit=1)}
    return run(KUBEADM.join(node, OF, INFO), answers)  # type: ignore[arg-type]


@pytest.mark.parametrize("node", [SECOND, WORKER], ids=["server", "worker"])
def test_join(node: object) -> None:
    fresh = join(node, "")
    assert "kubeadm join" in fresh.titles and RESET not in fresh.titles and fresh.titles[-1] == "record the membership"
    assert join(node, "member\nleft").titles == [LOOK, "wait for the node to be a working member again"]
    assert join(node, "left", Result()).titles[4:] == ["record the membership"]
    again = join(node, "left").titles
    assert again.index("wait until Kubernetes sees the old node as NotReady") < again.index(RESET) < again.index("kubeadm join")
    assert isinstance(join(node, "port 10250 other 5").error, KubernetesError)


CONTINUE = "continue kubeadm join"


def rejoin(node: object, answers: dict[str, Result | str | StepError], ca_hash: str = "sha256:cafe") -> Run:
    given = {LOOK: f"left\nstarted\nattempt {ca_hash}", "check whether the membership works": Result(exit=1), **answers}
    return run(KUBEADM.join(node, OF, INFO), given)  # type: ignore[arg-type]


@pytest.mark.parametrize("node", [SECOND, WORKER], ids=["server", "worker"])
def test_join_continues_an_unfinished_attempt(node: object) -> None:
    done = rejoin(node, {})
    assert "--skip-phases=preflight" in done.text(CONTINUE)
    assert RESET not in done.titles and done.titles[-1] == "record the membership"


def test_join_repeats_an_attempt_that_cannot_be_continued() -> None:
    other_cluster = rejoin(SECOND, {}, "sha256:other")
    removed = rejoin(SECOND, {"check whether the etcd member was removed": "removed"})
    for done in (other_cluster, removed):
        assert CONTINUE not in done.titles and RESET in done.titles
    broken = rejoin(SECOND, {CONTINUE: TIMED_OUT})
    assert broken.error is None and broken.titles.index(CONTINUE) < broken.titles.index(RESET)


@pytest.mark.parametrize("answers", [{CONTINUE: TOO_SLOW}, {CONTINUE: TIMED_OUT, SLOW: Result(exit=28)}], ids=["starved", "slow"])
def test_join_never_resets_a_slow_control_plane(answers: dict[str, Result | str | StepError]) -> None:
    done = rejoin(SECOND, answers)
    assert isinstance(done.error, TooSlow) and RESET not in done.titles


def test_a_joining_servers_reset_takes_only_its_own_etcd_member_out() -> None:
    text = join(SECOND, "left").text(RESET)
    assert "https://10.90.0.1:2379,https://10.90.0.3:2379" in text and ", https://10.90.0.2:2380," in text
    assert ":2379" not in join(WORKER, "left").text(RESET)


def test_join_secrets_are_in_a_private_file_only_and_deleted() -> None:
    done = join(SECOND, "")
    (put,) = [step for step in done.steps if isinstance(step, Put) and step.path.endswith(".yaml")]
    assert put.mode == 0o600 and isinstance(put.content, Secret)
    document = json.loads(put.content.reveal())
    assert document["discovery"]["bootstrapToken"]["token"] == "abcdef.0123456789abcdef"
    assert document["controlPlane"]["certificateKey"] == "c" * 64
    others = "\n".join(str(step) for step in done.steps if step is not put)
    assert "0123456789abcdef" not in others and "c" * 64 not in others
    assert "delete the join secrets" in done.titles


def test_join_info_asks_for_certificates_only_while_servers_are_missing() -> None:
    token = {"create a join token": "kubeadm join 127.0.0.1:6444 --token a.b --discovery-token-ca-cert-hash sha256:cafe "}
    certificates = {"share the cluster's certificates": f"[upload-certs] Using certificate key:\n{'f' * 64}"}
    missing = cluster(3, 2, facts=facts(OF, "control-1"))
    value = run(KUBEADM.join_info(FIRST, missing), token | certificates).value
    assert value == JoinInfo(token=Secret("a.b"), ca_hash="sha256:cafe", certificate_key=Secret("f" * 64))
    complete = cluster(3, 2, facts=facts(OF, "control-1", "control-2", "control-3"))
    done = run(KUBEADM.join_info(FIRST, complete), token)
    assert done.value.certificate_key is None and "share the cluster's certificates" not in done.titles


def test_join_info_that_cannot_be_read_is_an_error() -> None:
    done = run(KUBEADM.join_info(FIRST, cluster(1, 1, facts=facts(OF, "control-1"))), {"create a join token": "surprise"})
    assert isinstance(done.error, KubernetesError) and done.error.code == "kubeadm/no-join-token"


def test_the_kubeconfig_is_one_secret_line_whose_key_is_known_to_the_masker() -> None:
    import base64

    from sloth.model.secret import mask

    text = "apiVersion: v1\nkind: Config\nusers:\n- name: a\n  user:\n    client-key-data: c2VjcmV0LWtleQ==\n"
    done = run(KUBEADM.kubeconfig(FIRST, OF), {"read the administrator's kubeconfig": base64.b64encode(text.encode()).decode()})
    assert yaml.safe_load(done.value.reveal())["users"][0]["name"] == "a"
    assert mask("c2VjcmV0LWtleQ==") == "***" and mask("apiVersion: v1") == "apiVersion: v1"
    assert run(KUBEADM.kubeconfig(FIRST, OF)).value == Secret("{}")


def documents(**fields: object) -> dict[str, dict[str, object]]:
    of = cluster(3, 2, spec=kubernetes(**fields))
    done = run(KUBEADM.first_server(of.nodes[0], of))
    (put,) = [step for step in done.steps if isinstance(step, Put)]
    assert put.mode == 0o600
    return {each["kind"]: each for each in yaml.safe_load_all(str(put.content))}


def test_init_configuration_follows_the_spec() -> None:
    made = documents(extra_sans=("api.example.com",), hostname="k8s.example.com", args={"etcd": {"quota-backend-bytes": "1"}})
    whole = made["ClusterConfiguration"]
    assert whole["controlPlaneEndpoint"] == "127.0.0.1:6444" and whole["clusterName"] == "shop"
    assert whole["etcd"]["local"]["extraArgs"] == [{"name": "quota-backend-bytes", "value": "1"}]  # type: ignore[index]
    sans = whole["apiServer"]["certSANs"]  # type: ignore[index]
    assert {"127.0.0.1", "10.90.0.1", "10.90.0.3", "192.0.2.2", "api.example.com", "k8s.example.com"} <= set(sans)
    assert made["InitConfiguration"]["localAPIEndpoint"] == {"advertiseAddress": "10.90.0.1", "bindPort": 6443}
    assert made["KubeProxyConfiguration"]["mode"] == "nftables"


@pytest.mark.parametrize("flag", ["anonymous-auth", "authentication-config", "oidc-issuer-url"])
def test_own_authentication_flags_replace_sloths_file(flag: str) -> None:
    made = documents(args={"apiServer": {flag: "x"}})["ClusterConfiguration"]
    flags = {each["name"]: each["value"] for each in made["apiServer"]["extraArgs"]}  # type: ignore[index]
    assert flags[flag] == "x" and flags.get("authentication-config") == ("x" if flag == "authentication-config" else None)
    ordinary = documents()["ClusterConfiguration"]["apiServer"]["extraArgs"]  # type: ignore[index]
    assert {"name": "authentication-config", "value": "/etc/sloth/apiserver/authentication.yaml"} in ordinary
