"""Maps each intent to the function that handles it."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from sloth.assistant.answer import Answer
from sloth.assistant.intents import changes, facts, insights, reading, workloads
from sloth.assistant.intents.question import Question

# These cannot keep to a namespace, so a sentence that names one means something else.
OF_WHOLE_CLUSTER = frozenset(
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
    "show": reading.show,
    "pods": reading.show_pods,
    "all-pods": reading.show_all_pods,
    "images": reading.show_images,
    "describe": reading.describe,
    "logs": reading.show_logs,
    "events": reading.show_events,
    "health": reading.show_health,
    "why": reading.explain,
    "fix": reading.explain,
    "reach": reading.explain_reach,
    "why-drain": reading.explain_drain,
    "top": facts.show_top,
    "can-i": facts.check_access,
    "who-can": facts.list_allowed,
    "versions": facts.show_versions,
    "certificates": facts.show_certificates,
    "backups": facts.show_backups,
    "drift": facts.show_drift,
    "scan": facts.show_scan,
    "changed": insights.show_changes,
    "cost": insights.show_cost,
    "what-if": insights.simulate_failure,
    "fit": insights.count_fitting,
    **dict.fromkeys(("forecast", "anomalies", "suggest"), insights.report),
    **dict.fromkeys(("scale", "scale-by", "scale-double", "stop"), workloads.scale),
    **dict.fromkeys(("pause", "resume"), workloads.pause),
    **dict.fromkeys(("env", "unset-env"), workloads.set_env),
    "restart": workloads.restart,
    "rollback": workloads.roll_back,
    "image": workloads.set_image,
    "resources": workloads.set_resources,
    "autoscale": workloads.autoscale,
    "expose": workloads.expose,
    "delete": changes.delete,
    "addon": changes.install_addon,
    **dict.fromkeys(("label", "unlabel"), changes.label),
    **dict.fromkeys(("cordon", "uncordon", "drain", "replace"), changes.operate_nodes),
    **dict.fromkeys(("add-nodes", "remove-nodes", "pool-size"), changes.resize_pool),
    **dict.fromkeys(("undo", "backup", "renew", "recover", "up"), changes.operate),
}
