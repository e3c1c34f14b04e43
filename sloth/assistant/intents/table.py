"""Maps each intent to the function that handles it."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from sloth.assistant.answer import Answer
from sloth.assistant.intents import changes, facts, insights, reading, workloads
from sloth.assistant.intents.question import Question

# These cannot keep to a namespace, so a sentence that names one means something else.
CLUSTER_WIDE_INTENTS = frozenset(
    (
        "undo",
        "backup",
        "renew",
        "recover",
        "up",
        "addon",
        "versions",
        "certificates",
        "backups",
        "drift",
        "anomalies",
        "what-if",
        "scan",
    )
)
INTENTS: dict[str, Callable[[Question], Awaitable[Answer]]] = {
    "help": reading.show_help,
    "plans": reading.list_plans,
    "approve": reading.list_plans,
    "show": reading.show_objects,
    "pods": reading.show_pods,
    "all-pods": reading.show_all_pods,
    "images": reading.show_images,
    "describe": reading.describe_object,
    "logs": reading.show_logs,
    "events": reading.show_events,
    "health": reading.show_health,
    "why": reading.explain_problem,
    "fix": reading.explain_problem,
    "reach": reading.explain_connectivity,
    "why-drain": reading.explain_blocked_drain,
    "top": facts.show_resource_usage,
    "can-i": facts.check_access,
    "who-can": facts.answer_who_can,
    "versions": facts.show_versions,
    "certificates": facts.show_certificates,
    "backups": facts.show_backups,
    "drift": facts.show_drift,
    "scan": facts.show_security_scan,
    "changed": insights.show_changes,
    "cost": insights.show_cost,
    "what-if": insights.simulate_failure,
    "fit": insights.count_fitting_pods,
    **dict.fromkeys(("forecast", "anomalies", "suggest"), insights.show_report),
    **dict.fromkeys(("scale", "scale-by", "scale-double", "stop"), workloads.propose_scaling),
    **dict.fromkeys(("pause", "resume"), workloads.propose_pause_or_resume),
    **dict.fromkeys(("env", "unset-env"), workloads.propose_env_change),
    "restart": workloads.propose_restart,
    "rollback": workloads.propose_rollback,
    "image": workloads.propose_image_change,
    "resources": workloads.propose_resource_change,
    "autoscale": workloads.propose_autoscaler,
    "expose": workloads.propose_service,
    "delete": changes.propose_deletion,
    "addon": changes.propose_addon_install,
    **dict.fromkeys(("label", "unlabel"), changes.propose_label_change),
    **dict.fromkeys(("cordon", "uncordon", "drain", "replace"), changes.propose_node_operation),
    **dict.fromkeys(("add-nodes", "remove-nodes", "pool-size"), changes.propose_pool_resize),
    **dict.fromkeys(("undo", "backup", "renew", "recover", "up"), changes.propose_cluster_operation),
}
