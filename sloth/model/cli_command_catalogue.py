"""The commands of `sloth`, for its help and for hints that name them."""

# Command groups: the module that registers the verbs of each, and the first line of its help.
GROUPS = {
    "app": ("sloth.cli.app.command", "List, deploy and roll back your applications; read their logs, run commands in them."),
    "addons": ("sloth.operations.addons.command", "Add, upgrade and remove software in the cluster."),
    "tenants": ("sloth.operations.tenants.command", "Give teams namespaces of their own: quotas, roles, closed networks."),
    "nodes": ("sloth.operations.nodes.command", "List, add, remove, replace, drain and reboot nodes."),
    "mesh": ("sloth.operations.mesh.command", "Show and test the encrypted network between the nodes."),
    "volumes": ("sloth.operations.volumes.command", "List the volumes on the disks of nodes; restore or reset them."),
    "autoscaler": ("sloth.operations.autoscaler.command", "Add and remove workers for Kubernetes' cluster-autoscaler."),
    "state": ("sloth.operations.state.command", "List, show, export, import and roll back the state of clusters."),
    "certs": ("sloth.operations.certificates.command", "Check and rotate certificates and keys."),
    "backup": ("sloth.operations.backup.command", "Create, verify and restore encrypted backups of etcd and PVCs."),
    "upgrade": ("sloth.operations.upgrade.command", "Upgrade the cluster to a newer Kubernetes version."),
    "providers": ("sloth.cli.providers", "Show the providers of machines: clouds, this machine, existing hosts."),
    "images": ("sloth.operations.images.command", "Copy images of your own to the nodes, without a registry."),
    "micro": ("sloth.operations.micro.command", "Create, run and deploy services in Python, behind a gateway."),
    "support": ("sloth.operations.support.command", "Collect logs and state for somebody who helps, encrypted."),
    "mirror": ("sloth.operations.mirror.command", "Create and serve a mirror of the binaries and images that nodes need."),
    "config": ("sloth.cli.show_and_migrate_spec", "Show the cluster spec or its schema, or migrate the spec."),
    "audit": ("sloth.operations.audit.command", "Show who did what: sloth's own log, and that of the API servers."),
    "metrics": ("sloth.operations.health.metrics_command", "Serve health, mesh, etcd, certificates and backups to Prometheus."),
}

# The commands that `sloth --help` describes, each in one line of 80 columns.
SECTIONS = {
    "Cluster": {
        "init": "Write a cluster spec, sloth.yaml",
        "plan": "Show what `up` would change",
        "up": "Create or update the cluster",
        "status": "Show the nodes, and what is wrong",
        "list": "List your clusters",
        "stop": "Stop a cluster on this computer, and keep its data",
        "start": "Start a stopped cluster",
        "down": "Delete the cluster",
    },
    "Use": {
        "app": "Deploy and run your applications",
        "kube": "Run kubectl's subcommands: get, apply, logs, exec and more",
        "kubeconfig": "Print the kubeconfig, or merge it into yours",
        "ssh": "Log in to a node",
        "images": "Load your images onto the nodes",
        "addons": "Add and remove software: ingress, storage, monitoring",
        "ui": "Open the web UI",
    },
    "Maintain": {
        "nodes": "Add, remove, replace, drain and update nodes",
        "upgrade": "Upgrade Kubernetes",
        "backup": "Back up and restore etcd and PVCs",
        "certs": "Check and rotate certificates, CAs and keys",
        "recover": "Repair the cluster after the loss of nodes",
        "state": "Show, export, import and roll back the state",
    },
    "Help": {
        "ask": "Ask about the cluster in plain English",
        "doctor": "Check this computer's setup",
        "help": "Explain a command, error code, spec field or provider",
    },
}

# All other commands and groups, which `sloth help --all` describes.
MORE_SECTIONS = {
    "Inspect": ("health", "metrics", "mesh", "outdated", "scan", "audit", "conformance", "support"),
    "In the cluster": ("volumes", "tenants", "micro", "offboard"),
    "Automate": ("maintain", "autoscaler", "propose", "reconcile"),
    "Spec, state and other tools": ("validate", "config", "explain", "providers", "unlock", "mirror", "export"),
    "Assistant": ("approve", "forecast", "cost", "suggest", "mcp"),
}

# Commands that run until they are stopped.
SERVERS = ("ui", "mcp", "autoscaler serve", "metrics serve", "mirror serve", "micro run")

# Common options, and the commands or groups in which they do nothing. These accept them, but their help leaves them out.
_STATELESS = ("help", "explain", "config schema", "providers list", "micro new", "micro generate")
_WITHOUT_CLUSTER = (*_STATELESS, "ui users", "ui tokens", "micro install", "micro run", "mirror serve")
_WITHOUT_RUN = (*_STATELESS, "init", "list", "validate", "config", "ui users", "ui tokens")
_WITHOUT_LOCK = ("status", "health", "plan", "outdated", "audit", "providers", "ssh", "app logs", "nodes list")
_INEFFECTIVE_OPTIONS = {
    "--file": _WITHOUT_CLUSTER,
    "--env": (*_WITHOUT_CLUSTER, "init"),
    "--cluster": (*_WITHOUT_CLUSTER, "init", "list", "providers"),
    "--state": (*_WITHOUT_CLUSTER, "config migrate"),
    "--state-dir": _STATELESS,
    "--verbose": _WITHOUT_RUN,
    "--log-format": _WITHOUT_RUN,
    "--timeout-factor": _WITHOUT_RUN,
    "--lock-timeout": (*_WITHOUT_RUN, *_WITHOUT_CLUSTER, *SERVERS, *_WITHOUT_LOCK),
}

# Verbs of runs, as locks and journals store them, that are not their command with dashes for spaces.
_COMMANDS = {
    "admit": "up",
    "wait": "up",
    "drill": "backup drill",
    "nodes-update-abort": "nodes update --abort",
    "restore": "backup restore",
    "restore-namespace": "backup restore --namespace",
    "self-heal": "maintain",
}


def list_ineffective_options(command: str) -> set[str]:
    """Return the common options that do nothing in this command."""
    return {
        option for option, names in _INEFFECTIVE_OPTIONS.items() if any(f"{command} ".startswith(f"{name} ") for name in names)
    }


def can_connect_to_nodes(command: str) -> bool:
    """Tell whether a command may connect to the nodes."""
    return not {"--verbose", "--env"} & list_ineffective_options(command)


def get_command_for_verb(verb: str) -> str:
    """Return the command line for a run's stored `verb`: `sloth volumes restore` for `volumes-restore`."""
    group, _, rest = verb.partition("-")
    return f"sloth {_COMMANDS.get(verb) or (f'{group} {rest}' if rest and group in GROUPS else verb)}"
