COVERS = (
    "sloth/engine",
    "sloth/model/node_step_types.py",
    "sloth/model/phase_and_request_types.py",
    "sloth/model/progress_event_types.py",
)
