"""Tracks which data the user has allowed a run to destroy in addons. Every write of an addon is checked here first."""

from __future__ import annotations

import threading
from collections.abc import Callable, Collection, Sequence

from sloth.addon_manager.manifest_source_protocols import Say
from sloth.errors import KubernetesError
from sloth.model.addon_plan import AddonLoss, AddonLosses
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.model.user_interaction import UNLISTED, is_unlisted_loss

_KEEP_VALUE = "To keep a value, give it to the addon in `secrets` or `values`."


class Consent:
    """Tracks the user's consent to data loss in addons.

    `confirm` asks the user, and raises unless the user agrees. Without `confirm`, the user cannot be asked. With `lose_data`, no
    question is needed.

    `shown` holds the losses that were listed before the first change. These losses need no further question, and no other loss is
    allowed.
    """

    def __init__(
        self, *, lose_data: bool = False, confirm: Callable[[str], None] | None = None, shown: Collection[str] | None = None
    ) -> None:
        self._shown = shown
        self._lose_data = lose_data
        self._confirm = confirm
        self._agreed: set[AddonLoss] = set()
        self._announced: set[AddonLoss] = set()
        self._lock = threading.Lock()  # addons are applied side by side

    @classmethod
    def of(cls, cluster: Cluster) -> Consent:
        lose_data = cluster.lose_volumes and cluster.confirm is not None
        return cls(lose_data=lose_data, confirm=cluster.confirm, shown=cluster.shown_losses)

    def require(self, addon: str, losses: Sequence[AddonLoss]) -> None:
        """Require the user's consent to these losses, asking at most once per loss. Raises KubernetesError, UsageError."""
        self.require_all({addon: losses})

    def require_all(self, addons: AddonLosses) -> None:
        """Like `require`, with one refusal or question for all addons."""
        with self._lock:
            pending = select_losses_needing_consent(
                {name: [x for x in losses if x not in self._agreed] for name, losses in addons.items()}
            )
            losses = [loss for of_addon in pending.values() for loss in of_addon]
            unseen = any(is_unlisted_loss(loss.text, self._shown) for loss in losses)
            if not pending or (self._lose_data and not unseen):
                return
            lacks_flag = needs_allow_data_loss(pending) and not self._lose_data
            if unseen or lacks_flag or self._confirm is None:
                raise build_data_loss_error(pending, late=unseen and not lacks_flag)
            if self._shown is None:
                self._confirm("\n".join([*describe_losses(pending), f"Change {', '.join(pending)}?"]))
            self._agreed.update(losses)

    def announce(self, addon: str, losses: Sequence[AddonLoss], say: Say) -> None:
        """Call `require`, then report each loss once. Call this method right before the write."""
        self.require(addon, losses)
        for loss in losses:
            if loss not in self._announced:
                self._announced.add(loss)
                say(f"{addon}: {loss.text}")


def select_losses_needing_consent(addons: AddonLosses) -> dict[str, list[AddonLoss]]:
    """Return the losses that need consent, by addon. Addons without such losses are omitted."""
    found = {name: [loss for loss in dict.fromkeys(losses) if loss.needs] for name, losses in addons.items()}
    return {name: losses for name, losses in found.items() if losses}


def needs_allow_data_loss(addons: AddonLosses) -> bool:
    """Return whether one of the losses needs `--allow-data-loss`, because a confirmation is not enough."""
    return any(loss.needs == "lose-volumes" for losses in addons.values() for loss in losses)


def describe_losses(addons: AddonLosses) -> list[str]:
    """Return each addon's losses, and how to avoid them. A loss has a line of its own, because consent is given by line."""
    lines = []
    for name, losses in addons.items():
        lines += [f"addon {name}:", *(f"  {loss.text}" for loss in losses)]
    has_secrets = any(loss.kind == "Secret" for losses in addons.values() for loss in losses)
    return [*lines, _KEEP_VALUE] if has_secrets else lines


def build_data_loss_error(addons: AddonLosses, *, late: bool = False) -> KubernetesError:
    """Return the error that refuses these losses. `late` means that they were not listed before the run's first change."""
    advice = UNLISTED if late else f"To accept these losses, add {ALLOW_DATA_LOSS} to `sloth up`, `sloth app` or `sloth addons`."
    return KubernetesError(
        "addons/data-loss",
        f"{', '.join(addons)}: stopped before a change that destroys data",
        detail="\n".join([*describe_losses(addons), advice]),
        hint="sloth addons plan",
    )
