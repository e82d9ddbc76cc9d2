"""Write to S3 under a fencing token, so that a stale writer can't overwrite a newer owner's work.

with s3fence.guard("s3://bucket/reports/") as owner:
    owner.client().put_object(Bucket="bucket", Key="reports/today.csv", Body=b"...")
"""

from s3fence._errors import Error, LeaseHeld, Stale
from s3fence._job import Job
from s3fence._owner import Owner, guard
from s3fence._worker import Worker

__all__ = ["Error", "Job", "LeaseHeld", "Owner", "Stale", "Worker", "guard"]
