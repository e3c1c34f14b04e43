"""Turns the hosts of an inventory into hosts of a spec."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from fnmatch import fnmatchcase

from sloth.operations.importing.add_ssh_host_pools import Host, import_bastion
from sloth.operations.importing.ansible.inventory_model import Inventory, Member
from sloth.operations.importing.ansible.render_jinja_variables import Renderer
from sloth.operations.importing.common_kubernetes_settings import TOOL_ONLY
from sloth.operations.importing.draft_spec import Draft
from sloth.operations.importing.group_nodes_into_pools import CONTROL, WORKER
from sloth.operations.importing.setting_with_file_and_line import Setting

_JUMP = re.compile(r"""(?:-J ?|-o ?["']?ProxyJump[= ]["']?)(?:([\w.-]+)@)?([\w.-]+)(?::([0-9]{1,5}))?["']?(?= |$)""")
_SLOTH_DEFAULTS: dict[str, str | int | bool] = {
    "ansible_connection": "ssh",
    "ansible_become": True,
    "ansible_become_method": "sudo",
    "ansible_become_user": "root",
}
_LOGIN_PASSWORDS = ("ansible_password", "ansible_ssh_pass", "ansible_ssh_password")
_SUDO_PASSWORDS = ("ansible_become_pass", "ansible_become_password", "ansible_sudo_pass")


def read_nodes(
    draft: Draft, inventory: Inventory, environment: Mapping[str, str], control: list[Member], workers: list[Member]
) -> dict[Host, Setting]:
    """Return each node with its variables, control planes first."""
    renderer = Renderer(inventory, environment)
    nodes = {}
    for member in dict.fromkeys([*control, *workers]):
        variables = renderer.render_host(member.name)
        host = _read_host(draft, member, variables, CONTROL if member in control else WORKER)
        host.schedulable = member in workers
        nodes[host] = variables
    for member in inventory.hosts.values():
        member.mention.remark = "it is neither a control-plane node nor a worker"
        if member.name == "bastion" and member not in (*control, *workers):  # kubespray's name for a jump host
            jump = _read_host(draft, member, renderer.render_host(member.name), WORKER)
            sources = (member.mention, jump.address, jump.user, jump.port)
            import_bastion(draft, jump.address.text, jump.user.text, jump.port.number, *sources)
    effective = {setting for variables in renderer.definitions.values() for setting in variables.values()}
    draft.skip("it is overridden, or applies to no host", *(set(inventory.definitions) - effective))
    if not all(host.user for host in nodes):
        draft.note("hosts without `ansible_user` are reached as by `ssh HOST`, else as root; ansible.cfg is not read")
    return nodes


def select_variables(variables: Setting, patterns: Iterable[str]) -> list[Setting]:
    """List the variables whose names match one of the patterns."""
    return [value for pattern in patterns for name, value in variables.fields.items() if fnmatchcase(name, pattern)]


def skip_disabled_features(draft: Draft, variables: Setting, features: Mapping[str, str]) -> None:
    """Skip the variables of disabled features.

    `features` maps each switch, which is off by default, to the pattern of its settings.
    """
    for switch, pattern in features.items():
        if not variables[switch] or variables[switch].switch is False:
            draft.skip(f"`{switch}` is off", *select_variables(variables, (switch, pattern)))


def _read_host(draft: Draft, member: Member, variables: Setting, role: str) -> Host:
    def find(name: str) -> Setting:
        return variables[f"ansible_ssh_{name}"] or variables[f"ansible_{name}"]

    draft.skip_same_as_sloth(variables, _SLOTH_DEFAULTS)
    draft.skip(TOOL_ONLY, variables["ansible_python_interpreter"])
    draft.lose("sloth logs in only with an SSH key", *(variables[name] for name in _LOGIN_PASSWORDS))
    draft.lose("sloth asks for it, or reads providers.ssh.sudoPassword", *(variables[name] for name in _SUDO_PASSWORDS))
    for options in (find("common_args"), find("extra_args")):
        jump = _JUMP.search(options.text)
        if jump:
            import_bastion(draft, jump[2], jump[1], int(jump[3] or 0), options)
        if not jump or jump[0] != options.text.strip():
            draft.lose("of SSH's options only ProxyJump is carried over; sloth always checks host keys", options)
    address = find("host") or member.mention
    user = find("user")
    name = member.mention
    if login := re.fullmatch(r"([\w.-]+)@([\w.-]+)", address.text):  # ssh takes it as it is
        user = user or address.add_part(login[1], "(user)")
        address = address.add_part(login[2])
        name = address if "@" in name.text else name
    return Host(
        role,
        [member.mention],
        name=name,
        address=address,
        user=user,
        port=find("port"),
        key=find("private_key_file"),
        host_key=Setting(),
    )
