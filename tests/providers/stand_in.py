"""What the bed needs of a stand-in for a cloud's API."""

from abc import ABC, abstractmethod
from collections.abc import Callable


class StandIn(ABC):
    """One account. It stores, lists and checks rights: all other judgement is the provider's."""

    cloud: str
    settings: dict = {}  # of the provider, with Pulumi's names
    renamed: dict[str, str] = {}  # token -> Terraform's name, where that does not follow from the token
    auto_named: tuple[str, ...] = ()  # tokens of resources whose names sloth leaves to Pulumi

    def __init__(self) -> None:
        self.env: dict[str, str] = {}  # credentials and endpoints, for the provider and for sloth
        self.allows: Callable[[str], bool] = lambda right: False  # the bed sets the documented rights
        self.calls: list[str] = []
        self.refused: set[str] = set()  # rights that requests lacked
        self.crashes: list[str] = []  # tracebacks of the stand-in itself; they fail the run

    def find_missing(self, *rights: str) -> list[str]:
        """Return the rights that the credentials lack, and note them. The caller refuses the request in the cloud's words."""
        missing = [right for right in rights if not self.allows(right)]
        self.refused.update(missing)
        return missing

    def complete_result(self, token: str, result: dict) -> dict:
        """Add to a function's result what the SDK's release of the provider returns, and the pinned one does not."""
        return result

    @abstractmethod
    def inventory(self) -> dict:
        """Describe everything in the account, by id. The result does not change with the account."""

    @abstractmethod
    def count_nodes(self) -> int:
        """Count the cluster's servers, or add up the sizes of its managed pools."""

    @abstractmethod
    def close(self) -> None:
        """Stop serving."""
