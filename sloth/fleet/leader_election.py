"""Elects a leader with a Kubernetes Lease. The protocol is client-go's (tools/leaderelection), so both can share a Lease."""

from __future__ import annotations

import asyncio
import logging
import math
import random
import socket
import time
import uuid
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import UTC, datetime
from typing import TypeVar

from sloth.errors import KubernetesError, SlothError, UsageError
from sloth.fleet.sigterm import cancel_at_sigterm
from sloth.kube import ApiError, AsyncClient
from sloth.kube.wire import Object

T = TypeVar("T")
_log = logging.getLogger(__name__)
_JITTER = 1.2


class LeaderElection:
    """One candidate for the Lease `name`. Times are seconds, and the defaults are those of Kubernetes' own controllers.

    Others take over when they have seen no change for `lease_duration`, by their own clocks. The leader renews every
    `retry_period`, and gives up if that has failed for `renew_deadline`.
    """

    def __init__(
        self,
        client: AsyncClient,
        name: str,
        namespace: str | None = None,
        *,
        identity: str = "",
        lease_duration: float = 15,
        renew_deadline: float = 10,
        retry_period: float = 2,
    ) -> None:
        if not 0 < retry_period * _JITTER < renew_deadline < lease_duration:
            summary = "the times of the election would allow two leaders, or none"
            raise UsageError(
                "fleet/election-times", summary, hint="keep 0 < 1.2 * retry_period < renew_deadline < lease_duration"
            )
        self._client, self._name, self._namespace = client, name, namespace or client.namespace
        self.identity = identity or f"{socket.gethostname()}_{uuid.uuid4()}"
        self._duration, self._deadline, self._period = lease_duration, renew_deadline, retry_period
        self._observed: Object = {}
        self._observed_at = 0.0

    async def run(self, work: Callable[[], Awaitable[T]]) -> T:
        """Wait to become the leader, then run `work`. Release the Lease when `work` ends or is cancelled.

        SIGTERM also cancels `work` and then ends the process, unless the program handles SIGTERM itself. Raises KubernetesError,
        after cancelling `work`, if the Lease is lost. Raises ApiError if this user may not hold the Lease.
        """
        async with cancel_at_sigterm(self._deadline):
            return await self._run_as_leader(work, await self._wait_for_lease())

    async def _wait_for_lease(self) -> float:
        """Wait until this candidate holds the Lease, and return the time at which the successful attempt began."""
        try:
            while not (renewed := await self._try_to_lead(time.monotonic() + self._deadline, first=True)):
                await asyncio.sleep(self._period * (1 + random.random() * _JITTER))  # noqa: S311
        except asyncio.CancelledError:
            await self._release()  # the server may have granted it already
            raise
        return renewed

    async def _run_as_leader(self, work: Callable[[], Awaitable[T]], renewed: float) -> T:
        working = asyncio.ensure_future(work())
        try:
            while not (await asyncio.wait([working], timeout=min(self._period, renewed + self._deadline - time.monotonic())))[0]:
                renewed = await self._try_to_lead(renewed + self._deadline) or renewed
                if time.monotonic() >= renewed + self._deadline or self._observed.get("holderIdentity") != self.identity:
                    summary, hint = f"{self.identity} lost the Lease {self._name}", "start the program again"
                    raise KubernetesError("fleet/leadership-lost", summary, hint=hint)
            return working.result()
        finally:
            working.cancel()
            await asyncio.wait([working])  # the next leader must not start before this work has stopped
            await self._release()

    async def _try_to_lead(self, until: float, *, first: bool = False) -> float:
        """Try once to acquire or renew the Lease. Return the time at which the attempt began, or 0 if the attempt failed."""
        began = time.monotonic()
        try:
            async with asyncio.timeout(until - began):
                return began if await self._acquire_or_renew() else 0
        except (SlothError, TimeoutError) as error:
            status = error.status if isinstance(error, ApiError) else 0
            if first and status in (403, 404, 422):  # waiting does not mend these
                raise
            if status != 409:  # another candidate was quicker
                _log.warning("Lease %s: %s", self._name, error or "timed out")
            return 0

    async def _acquire_or_renew(self) -> bool:
        lease, now = await self._read(), _format_current_time()
        old = (lease or {}).get("spec") or {}
        if old != self._observed:
            self._observed, self._observed_at = old, time.monotonic()
        holder = old.get("holderIdentity")
        if holder and holder != self.identity and time.monotonic() < self._observed_at + old.get("leaseDurationSeconds", 0):
            return False
        spec = {**old, "holderIdentity": self.identity, "leaseDurationSeconds": math.ceil(self._duration), "renewTime": now}
        if holder != self.identity:
            spec |= {"acquireTime": now, "leaseTransitions": old.get("leaseTransitions", 0) + 1 if lease else 0}
        if lease:
            await self._client.replace({**lease, "spec": spec})  # its resourceVersion lets only one candidate win
        else:
            head = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": self._name}}
            await self._client.create({**head, "spec": spec}, self._namespace)
        self._observed, self._observed_at = spec, time.monotonic()
        return True

    async def _release(self) -> None:
        """Release the Lease if this candidate holds it. If the release fails, the Lease expires by itself."""
        with suppress(SlothError, TimeoutError):
            async with asyncio.timeout(self._period):
                lease = await self._read()
                if lease and lease["spec"].get("holderIdentity") == self.identity:
                    free = {"holderIdentity": "", "leaseDurationSeconds": 1, "renewTime": _format_current_time()}
                    await self._client.replace({**lease, "spec": {**lease["spec"], **free}})

    async def _read(self) -> Object | None:
        try:
            return await self._client.get("leases", self._name, self._namespace)
        except ApiError as error:
            if error.status != 404:
                raise
            return None


def _format_current_time() -> str:
    return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
