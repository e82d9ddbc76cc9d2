class Error(Exception):
    """s3fence refused an operation, or the operation failed.

    `reason` identifies the cause, such as "replayed", as in the JSON output of the s3fence command.
    """

    __module__ = "s3fence"

    def __init__(self, message: str, reason: str = "failed") -> None:
        super().__init__(message)
        self.reason = reason


class Stale(Error):
    """A newer owner has written the object or claimed the scope, or the lease was lost. Stop writing."""

    __module__ = "s3fence"


class LeaseHeld(Error):
    """Another owner holds the scope's lease, so the body of the `with` block did not run.

    In a Worker, it means that the key refuses writes for now. Let the event be retried.
    """

    __module__ = "s3fence"


def error_for(reason: str, message: str) -> Error:
    kind = {"stale": Stale, "lease-lost": Stale, "lease-held": LeaseHeld}.get(reason, Error)
    return kind(message, reason)
