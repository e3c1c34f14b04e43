"""The API that all plugins share, including the interface that machine providers implement."""

from __future__ import annotations

from sloth.contracts.artifact_delivery import deliver, mark_delivered
from sloth.contracts.host_login import BASTION_FIELDS, bastion_login, key_fields
from sloth.contracts.jump_host import reached
from sloth.contracts.known_hosts import look_up as look_up_known_host
from sloth.contracts.parallel_queries import answers, one, together
from sloth.contracts.provider import Balancer, Emit, LoginOptions, Machines, MakesMachines, Provider
from sloth.contracts.secret_ref import resolve as resolve_secret
from sloth.contracts.ssh_config import (
    Destination,
    HostConfig,
    default_config,
    forget_configs,
    local_user,
    read_config,
    read_configs,
)
from sloth.errors import ConfigError, CredentialsError, KubernetesError, MachinesError, SlothError, StepError, TooSlow
from sloth.files.atomic_write import hold_flock
from sloth.files.folders import private
from sloth.model.artifact import Artifact, Delivery, Need
from sloth.model.cluster import Cluster
from sloth.model.event import Event
from sloth.model.facts import Facts
from sloth.model.node import Lease, Login, Machine, Node, Profile
from sloth.model.plan import MachineChange, MachineRequest
from sloth.model.secret import Reference, Secret, mask
from sloth.model.spec import ClusterSpec, HostSpec, PoolSpec
from sloth.model.step import Ask, Do, Put, Result, Retry, Script, Step, Upload, Wait, run_step, run_steps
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
