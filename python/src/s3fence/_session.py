"""The boto3 session behind `Owner.client`."""

import os
import threading
from typing import cast

import boto3

_kept = threading.local()  # a session is not thread-safe, and the default session belongs to the program


def session() -> boto3.Session:
    """Return this thread's session. A new one would load S3's model again, which is most of a block's cost.

    It holds no connection and no credentials, so it may outlive a block or a fork. It does remember its
    profile and its configuration file, so it is replaced when an AWS_* variable has changed. It is also
    replaced when a test patches or restores `boto3.Session`, because a cached mock would swallow later writes.
    """
    variables = {name: value for name, value in os.environ.copy().items() if name.startswith("AWS_")}
    settings = (boto3.Session, variables)
    if getattr(_kept, "settings", None) != settings:
        _kept.session = boto3.Session()
        _kept.settings = settings
    return cast(boto3.Session, _kept.session)
