"""Determines what a change to live Kubernetes objects would destroy. All code that writes to a cluster uses these rules.

    losses = client.run(find_losses("delete", live))

The rules do no I/O themselves. They are written as calls (see `sloth.kube.generator_calls`), so both the sync and the async
client can run them.
"""

from sloth.kube.losses.find import find_all_losses, find_losses
from sloth.kube.losses.write_and_loss_types import Loss, Write

__all__ = ["Loss", "Write", "find_all_losses", "find_losses"]
