"""`sloth kube create` makes what kubectl makes of the same words."""

import json
import shlex

import pytest
import yaml

LINES = [
    "namespace shop",
    "ns shop",
    "serviceaccount robot",
    "quota team --hard=cpu=4,memory=8Gi --scopes=BestEffort",
    "configmap app --from-literal=a=b=c --from-literal=d= --from-file=key=text.txt --from-file=folder --from-file=blob",
    "configmap app --from-env-file=variables.env",
    "secret generic db --from-literal=a=b --from-file=blob --type=example.org/own",
    "secret tls web --cert=tls.crt --key=tls.key",
    "secret docker-registry pull --docker-server=ghcr.io --docker-username=robot --docker-password=x --docker-email=a@b.org",
    "deployment web --image=ghcr.io/shop/web:1.2 --replicas=3 --port=8080",
    "deployment web --image=nginx --image=registry:5000/side@sha256:0123",
    "deploy web --image=busybox -- sh -c 'date; sleep 9'",
    "job once --image=busybox -- date",
    "cronjob clean --image=busybox --schedule='0 3 * * *' --restart=Never -- date",
    "service clusterip web --tcp=80:8080 --tcp=443",
    "service clusterip web --clusterip=None",
    "service nodeport web --tcp=80:http --node-port=30080",
    "service loadbalancer web --tcp=80",
    "service externalname db --external-name=db.example.com",
    "role reader --verb=get,list --verb=watch --resource=pods,deploy --resource=pods/log --resource-name=a",
    "clusterrole reader --verb=get --resource=nodes --non-resource-url=/metrics",
    "clusterrole all --aggregation-rule=a=b,c=d",
    "rolebinding anna --clusterrole=edit --user=anna --group=ops --serviceaccount=shop:robot",
    "rolebinding anna --role=reader --user=anna",
    "clusterrolebinding ops --clusterrole=cluster-admin --group=ops",
    "ingress web --class=nginx --rule=a.example.com/api*=api:80,tls=shop --rule=a.example.com/=web:http",
    "ingress web --rule=/path=svc:8080 --default-backend=other:80",
]


def solid(value):
    """Without what says nothing: kubectl writes empty fields that the API leaves out."""
    if isinstance(value, dict):
        found = {key: solid(each) for key, each in value.items()}
        return {key: each for key, each in found.items() if each not in (None, {}, [], "") or key in ("d",)}
    return [solid(each) for each in value] if isinstance(value, list) else value


@pytest.fixture
def files(tmp_path):
    from tests.kube.changes.pem import pair

    (tmp_path / "folder").mkdir()
    (tmp_path / "folder" / "one.conf").write_text("1")
    (tmp_path / "folder" / "deeper").mkdir()
    (tmp_path / "text.txt").write_text("Grüße\n")
    (tmp_path / "blob").write_bytes(b"\xff\x00")
    (tmp_path / "variables.env").write_text("# a comment\n\n  A=1\nB=x=y \nHOME\n")
    (tmp_path / "tls.crt").write_bytes(pair()[0])
    (tmp_path / "tls.key").write_bytes(pair()[1])


@pytest.mark.parametrize("line", LINES)
def test_the_object_is_the_same(run, kubectl, files, tmp_path, monkeypatch, line):
    monkeypatch.setenv("HOME", str(tmp_path))
    words = ["create", *shlex.split(line)]
    at = words.index("--") if "--" in words else len(words)
    words[at:at] = ["--dry-run=client", "-ojson"]
    theirs = kubectl(*words)
    assert theirs.returncode == 0, theirs.stderr
    code, out, err = run(*words)
    assert code == 0, err
    assert solid(json.loads(out)) == solid(json.loads(theirs.stdout))


def test_objects_are_created_and_named_as_kubectl_names_them(run, client, space):
    assert run("create", "deployment", "web", "--image", "nginx")[:2] == (0, "deployment.apps/web created\n")
    assert client.get("deployments", "web", space)["spec"]["template"]["spec"]["containers"][0]["image"] == "nginx"
    code, _, err = run("create", "deployment", "web", "--image", "nginx")
    assert code == 15 and "kube/exists" in err
    assert run("create", "cm", "a", "--from-literal=x=1", "--dry-run=server")[1] == "configmap/a created (server dry run)\n"
    assert run("get", "cm", "a")[0] == 15


def test_manifests_are_created_once(run, client, space):
    item = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"x": "1"}}
    assert run("create", "-f", "-", stdin=yaml.safe_dump(item))[:2] == (0, "configmap/a created\n")
    assert run("create", "-f", "-", stdin=yaml.safe_dump(item))[0] == 15


@pytest.mark.parametrize("server", [pytest.param("real", marks=pytest.mark.kube)], indirect=True)
def test_fields_that_the_server_does_not_know_are_refused(run):
    item = yaml.safe_dump({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "dada": {"x": "1"}})
    code, _, err = run("create", "-f", "-", stdin=item)
    assert code == 15 and "dada" in err
    assert run("create", "-f", "-", "--validate=ignore", stdin=item)[:2] == (0, "configmap/a created\n")


def test_secrets_can_stay_out_of_the_process_list(run, client, space):
    assert run("create", "secret", "generic", "db", "--from-file", "password=-", stdin="s3cret")[0] == 0
    assert client.get("secrets", "db", space)["data"] == {"password": "czNjcmV0"}
    assert run("create", "secret", "docker-registry", "pull", "--docker-username", "robot", stdin="hidden\n")[0] == 0
    assert client.get("secrets", "pull", space)["type"] == "kubernetes.io/dockerconfigjson"


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("", "kube/target"),
        ("nothing x", "usage/command-line"),
        ("deployment web", "missing: --image"),
        ("deployment web --image=a --image=b -- x", "only one with a command"),
        ("configmap a --from-literal=x", "not KEY=VALUE"),
        ("configmap a --from-literal=a=1 --from-literal=a=2", "given twice"),
        ("configmap a --from-literal=..a=1", "not a valid key"),
        ("configmap a --from-file=nowhere", "kube/no-file"),
        ("configmap a --from-file=-", "stdin needs a key"),
        ("secret tls a --cert=tls.key --key=tls.key", "is not the private key"),
        ("secret docker-registry a", "--docker-username"),
        ("service clusterip a --tcp=http", "not PORT"),
        ("service clusterip a", "--tcp"),
        ("role a --verb=get", "--resource"),
        ("role a --verb=get --resource=wombats", "kube/unknown-kind"),
        ("rolebinding a --role=x --clusterrole=y", "either"),
        ("rolebinding a --role=x --serviceaccount=robot", "not NAMESPACE:NAME"),
        ("ingress a --rule=web", "not HOST/PATH=SERVICE:PORT"),
        ("ingress a", "--default-backend"),
        ("job a", "either --image or --from"),
        ("quota a --hard=cpu", "not KEY=VALUE"),
    ],
)
def test_wrong_words_change_nothing(run, files, line, said):
    code, out, err = run("create", *shlex.split(line))
    assert (code, out) == (2, "")
    assert said in " ".join(err.split())
