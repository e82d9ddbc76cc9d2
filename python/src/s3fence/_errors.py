class Error(Exception):
    """s3fence refused or failed. `reason` is a word from the command's JSON, such as "replayed"."""

    __module__ = "s3fence"

    def __init__(self, message: str, reason: str = "failed") -> None:
        super().__init__(message)
        self.reason = reason


class Stale(Error):
    """This owner is late: a newer one has written or claimed the scope, or the lease is lost. Stop."""

    __module__ = "s3fence"


class LeaseHeld(Error):
    """Another owner holds the scope. The block has not begun."""

    __module__ = "s3fence"


def error_for(reason: str, message: str) -> Error:
    kind = {"stale": Stale, "lease-lost": Stale, "lease-held": LeaseHeld}.get(reason, Error)
    return kind(message, reason)
