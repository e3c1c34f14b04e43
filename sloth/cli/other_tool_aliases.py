"""Maps the commands and flags of kubectl, kind, k3d, minikube, eksctl, k0sctl, Terraform, Helm and Compose to sloth's own."""

from __future__ import annotations


def _invert_alias_table(table: dict[str, str]) -> dict[str, str]:
    return {theirs.strip(): ours for ours, listed in table.items() for theirs in listed.split(",")}


# Nouns are singular here, and match their plurals too. Two words match in both orders: `create cluster`, `cluster create`.
COMMANDS = _invert_alias_table({
    "up": "create, create cluster, apply, apply cluster, deploy, provision, launch, bootstrap, sync, cluster up",
    "down": "delete, delete cluster, destroy, destroy cluster, remove cluster, rm cluster, reset, teardown, cluster down",
    "plan": "preview, diff, dry-run",
    "init": "new, new cluster, setup, generate, cluster init, config init",
    "init --help": "import",
    "list": "ls, cluster, get cluster, list cluster, ls cluster, profile, profile list, workspace, workspace list, context",
    "status": "ps, info, show, describe cluster, cluster status, cluster info",
    "status --drift": "refresh, drift",
    "validate": "check, lint, fmt, verify, config check, config validate",
    "stop": "pause, halt, suspend, shutdown, stop cluster",
    "start": "unpause, resume, start cluster",
    "ui": "dashboard, web, console, gui",
    "ssh": "shell, node ssh, node shell",
    "kube": "kubectl, k",
    "kube get services": "service",
    "kube get pods": "pod, list pod",
    "kube port-forward --help": "tunnel",
    "kube config use-context": "use, use-context, config use-context, switch",
    "kube config get-contexts": "config get-context, get context",
    "kube config current-context": "config current-context",
    "kubeconfig": "get kubeconfig, show kubeconfig, output, credential",
    "kubeconfig --merge": "export kubeconfig, merge kubeconfig, write kubeconfig, util write-kubeconfig, update-context, login",
    "nodes list": "list node, get nodegroup, get pool, pool, ip",
    "nodes add": "add node, create node, join",
    "nodes add --help": "scale, scale nodegroup, scale node, scale pool, scale cluster",
    "nodes remove": "delete node, remove node",
    "nodes drain": "drain",
    "nodes cordon": "cordon",
    "nodes uncordon": "uncordon",
    "nodes reboot --help": "restart, reboot, node restart",
    "addons list": "get addon, list addon, search, search repo",
    "addons add": "install, enable, create addon, add addon, install addon",
    "addons remove": "uninstall, disable, delete addon, remove addon",
    "images load": "load, load docker-image, load image, load image-archive, image import",
    "images load --help": "docker-env, build",
    "upgrade plan": "update, upgrade cluster, update cluster",
    "backup create": "snapshot, create backup, etcd-snapshot, snapshot save",
    "backup list": "get backup, list backup",
    "backup restore": "restore",
    "config show": "config view, config get",
    "state show": "state pull",
    "support create": "export log",
    "unlock": "force-unlock, state unlock",
    "help pools": "create nodegroup, delete nodegroup, create pool, add pool",
    "help spec": "config set, config edit, edit cluster",
    "help spec.addons": "repo, repo add, repo update, template",
    "--version": "version",
    "--install-completion": "completion",
})  # fmt: skip

# Commands of Kamal, Dokku and Heroku, which are below `sloth app`.
APP_VERBS = ("deploy", "rollback", "logs", "run", "exec", "psql")

# Verbs that mean the same. A group has at most one of a kind, or the first one is meant.
SYNONYMS = (
    ("list", "status", "check", "show", "plan", "ls", "get", "ps", "search", "check-expiration"),
    ("show", "list", "status", "describe", "info", "view", "inspect", "values"),
    ("add", "create", "load", "new", "enable", "install", "save", "take", "now", "push"),
    ("remove", "delete", "rm", "del", "uninstall", "disable", "destroy"),
    ("upgrade", "update"),
    ("rotate", "renew"),
)

# The verb for a group that was typed alone: the first one that it has. All of them only read.
READING_VERBS = ("list", "status", "check", "plan", "show")

FLAGS = _invert_alias_table({
    "--file": "--config, --config-file, --filename, --spec, --var-file, --manifest",
    "--cluster": "--name, --cluster-name, --profile, -p, --project-name, --context, --kube-context, --stack",
    "--yes": "--auto-approve, --approve, --force, --assume-yes, --non-interactive, --no-confirm, --confirm, -y",
    "--exit-code": "--detailed-exitcode",
    "--dry-run": "--check, --preview, --plan, --noop",
    "--output": "--format",
    "--to": "--version, --kubernetes-version",
    "--count": "--nodes, --replicas",
    "--provider": "--cloud",
    "--watch": "--follow",
})  # fmt: skip

# Flags for what sloth does anyway.
NEEDLESS_FLAGS = ("-d", "--detach", "--wait", "--build", "--remove-orphans", "--input", "--create-namespace", "--upgrade")

# Flags for what the spec says.
FIELDS = _invert_alias_table({
    "pools.count": "--nodes, --workers, --agents, --servers, --masters, --control-planes, --ha, --count, --replicas, --scale",
    "pools.provider": "--driver, --vm-driver, --provider, --cloud",
    "pools": "--cpus, --memory, --disk-size, --node-type, --instance-type, --size, --region, --zones, --location",
    "kubernetes.version": "--kubernetes-version, --k8s-version, --version, --image",
    "kubernetes.distribution": "--distribution, --distro",
    "network.cni": "--cni",
    "spec.addons": "--addons, --values, --repo",
    "spec": "--set, --var",
})  # fmt: skip
