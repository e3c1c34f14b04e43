"""Mounts the nodes' BusyBox as a shell into a container whose image has no shell."""

from __future__ import annotations

import copy

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.applications.make_jobs_wait_for_services import UNPRIVILEGED

_NAME, _FOLDER = "lend-shell", "/sloth-shell"
# The public BusyBox is linked dynamically, and its loader is in /lib or /lib64, depending on the architecture.
SCRIPT = """\
cd "$1"
busybox mkdir -p bin lib
busybox cp -L /proc/self/exe bin/busybox
for name in sh cp mv rm mkdir; do busybox ln -sf busybox "bin/$name"; done
[ ! -d /lib ] || busybox cp -R /lib/. lib/
"""


def inject_busybox_shell(pod: Object, container: Object, image: str) -> None:
    """Mount BusyBox so that the container can run `sh`.

    The container must not run the image's own programs, because the mounts hide their libraries.
    """
    mount = {"name": _NAME, "mountPath": _FOLDER}
    lender = {
        "name": _NAME,
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": ["sh", "-ec", SCRIPT.replace("$", "$$"), _NAME, _FOLDER],
        "volumeMounts": [mount],
        "resources": copy.deepcopy(container.get("resources", {})),
        "securityContext": copy.deepcopy(UNPRIVILEGED),
    }
    pod["initContainers"] = [lender, *pod.get("initContainers", ())]
    pod["volumes"] = [*pod.get("volumes", ()), {"name": _NAME, "emptyDir": {}}]
    libraries = [{"name": _NAME, "mountPath": path, "subPath": "lib"} for path in ("/lib", "/lib64")]
    container["volumeMounts"] = [*container.get("volumeMounts", ()), dict(mount), *libraries]
    container["env"] = [{"name": "PATH", "value": f"{_FOLDER}/bin"}, {"name": "LD_LIBRARY_PATH", "value": "/lib"}]
