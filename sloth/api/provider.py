"""The API that all plugins share, including the interface that machine providers implement."""

from __future__ import annotations

from sloth.contracts.artifact_install_steps import deliver, mark_delivered
from sloth.contracts.build_existing_host_login import BASTION_FIELDS, bastion_login, key_fields
from sloth.contracts.parallel_queries import answers, one, together
from sloth.contracts.parse_known_hosts import look_up as look_up_known_host
from sloth.contracts.provider import Balancer, Emit, LoginOptions, Machines, MakesMachines, Provider
from sloth.contracts.read_user_ssh_config import (
    Destination,
    HostConfig,
    default_config,
    forget_configs,
    local_user,
    read_config,
    read_configs,
)
from sloth.contracts.resolve_secret_references import resolve as resolve_secret
from sloth.contracts.select_jump_host import reached
from sloth.errors import ConfigError, CredentialsError, KubernetesError, MachinesError, SlothError, StepError, TooSlow
from sloth.files.atomic_write import hold_flock
from sloth.files.directory_helpers import private
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Lease, Login, Machine, Node, Profile
from sloth.model.node_binary_and_image_types import Artifact, Delivery, Need
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Do, Put, Result, Retry, Script, Step, Upload, Wait, run_step, run_steps
from sloth.model.plan import MachineChange, MachineRequest
from sloth.model.progress_event_types import Event
from sloth.model.secret import Reference, Secret, mask
from sloth.model.spec import ClusterSpec, HostSpec, PoolSpec
from sloth.model.timeout_factor import SHELL_FACTOR, stretched, with_larger_factor

__all__ = [
    "BASTION_FIELDS",
    "SHELL_FACTOR",
    "Artifact",
    "Ask",
    "Balancer",
    "Cluster",
    "ClusterSpec",
    "ConfigError",
    "CredentialsError",
    "Delivery",
    "Destination",
    "Do",
    "Emit",
    "Event",
    "Facts",
    "HostConfig",
    "HostSpec",
    "KubernetesError",
    "Lease",
    "Login",
    "LoginOptions",
    "Machine",
    "MachineChange",
    "MachineRequest",
    "Machines",
    "MachinesError",
    "MakesMachines",
    "Need",
    "Node",
    "PoolSpec",
    "Profile",
    "Provider",
    "Put",
    "Reference",
    "Result",
    "Retry",
    "Script",
    "Secret",
    "SlothError",
    "Step",
    "StepError",
    "TooSlow",
    "Upload",
    "Wait",
    "answers",
    "bastion_login",
    "default_config",
    "deliver",
    "forget_configs",
    "hold_flock",
    "key_fields",
    "local_user",
    "look_up_known_host",
    "mark_delivered",
    "mask",
    "one",
    "private",
    "reached",
    "read_config",
    "read_configs",
    "resolve_secret",
    "run_step",
    "run_steps",
    "stretched",
    "together",
    "with_larger_factor",
]
