"""Maps each intent to the function that handles it."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from sloth.assistant.answer_type import Answer
from sloth.assistant.intents import (
    cluster_questions,
    history_and_forecast_questions,
    object_questions,
    propose_cluster_changes,
    propose_workload_changes,
)
from sloth.assistant.intents.question_context import Question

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
    "help": object_questions.show_help,
    "plans": object_questions.list_plans,
    "approve": object_questions.list_plans,
    "show": object_questions.show_objects,
    "pods": object_questions.show_pods,
    "all-pods": object_questions.show_all_pods,
    "images": object_questions.show_images,
    "describe": object_questions.describe_object,
    "logs": object_questions.show_logs,
    "events": object_questions.show_events,
    "health": object_questions.show_health,
    "why": object_questions.explain_problem,
    "fix": object_questions.explain_problem,
    "reach": object_questions.explain_connectivity,
    "why-drain": object_questions.explain_blocked_drain,
    "top": cluster_questions.show_resource_usage,
    "can-i": cluster_questions.check_access,
    "who-can": cluster_questions.answer_who_can,
    "versions": cluster_questions.show_versions,
    "certificates": cluster_questions.show_certificates,
    "backups": cluster_questions.show_backups,
    "drift": cluster_questions.show_drift,
    "scan": cluster_questions.show_security_scan,
    "changed": history_and_forecast_questions.show_changes,
    "cost": history_and_forecast_questions.show_cost,
    "what-if": history_and_forecast_questions.simulate_failure,
    "fit": history_and_forecast_questions.count_fitting_pods,
    **dict.fromkeys(("forecast", "anomalies", "suggest"), history_and_forecast_questions.show_report),
    **dict.fromkeys(("scale", "scale-by", "scale-double", "stop"), propose_workload_changes.propose_scaling),
    **dict.fromkeys(("pause", "resume"), propose_workload_changes.propose_pause_or_resume),
    **dict.fromkeys(("env", "unset-env"), propose_workload_changes.propose_env_change),
    "restart": propose_workload_changes.propose_restart,
    "rollback": propose_workload_changes.propose_rollback,
    "image": propose_workload_changes.propose_image_change,
    "resources": propose_workload_changes.propose_resource_change,
    "autoscale": propose_workload_changes.propose_autoscaler,
    "expose": propose_workload_changes.propose_service,
    "delete": propose_cluster_changes.propose_deletion,
    "addon": propose_cluster_changes.propose_addon_install,
    **dict.fromkeys(("label", "unlabel"), propose_cluster_changes.propose_label_change),
    **dict.fromkeys(("cordon", "uncordon", "drain", "replace"), propose_cluster_changes.propose_node_operation),
    **dict.fromkeys(("add-nodes", "remove-nodes", "pool-size"), propose_cluster_changes.propose_pool_resize),
    **dict.fromkeys(("undo", "backup", "renew", "recover", "up"), propose_cluster_changes.propose_cluster_operation),
}
