"""The parts of the apply engine, each by itself and against the fake and the real API server."""

COVERS = (
    "sloth/kube/applying",
    "sloth/cli/kube/format_apply_plan.py",
    "sloth/cli/kube/pruning.py",
    "sloth/cli/kube/manifest_sources.py",
    "sloth/cli/kube/verbs/apply.py",
)
