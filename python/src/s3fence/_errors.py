from datetime import datetime


class Error(Exception):
    """s3fence refused an operation, or the operation failed.

    `reason` identifies the cause, such as "replayed", as in the JSON output of the s3fence command. If a
    Worker's write came too early, as for a key that an interrupted write blocks, `possible_from` is the time from which
    to retry, by the store's clock. Otherwise it is None.
    """

    __module__ = "s3fence"

    possible_from: datetime | None = None

    def __init__(self, message: str, reason: str = "failed") -> None:
        super().__init__(message)
        self.reason = reason


class Stale(Error):
    """A newer owner has written the object or claimed the scope, or the lease was lost. Stop writing."""

    __module__ = "s3fence"


class LeaseHeld(Error):
    """Another owner holds the scope's lease, so the body of the `with` block did not run."""

    __module__ = "s3fence"


def error_for(reason: str, message: str) -> Error:
    kind = {"stale": Stale, "lease-lost": Stale, "lease-held": LeaseHeld}.get(reason, Error)
    return kind(message, reason)
