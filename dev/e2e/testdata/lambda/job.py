"""The reader's part of the Lambda recipe. It does the same as job.go."""

from typing import Any


def rewrite(client: Any, bucket: str, day: str) -> None:
    out = f"out/{day}"
    for old in client.list_objects_v2(Bucket=bucket, Prefix=out).get("Contents", []):
        client.delete_object(Bucket=bucket, Key=old["Key"])
    for file in client.list_objects_v2(Bucket=bucket, Prefix=f"in/{day}").get("Contents", []):
        name = file["Key"].rpartition("/")[2]
        body = client.get_object(Bucket=bucket, Key=file["Key"])["Body"].read()
        client.put_object(Bucket=bucket, Key=out + name, Body=body)
        while name == "endless":
            client.put_object(Bucket=bucket, Key=out + name, Body=body)
        if name == "crash":
            raise RuntimeError("the job has crashed")
    client.put_object(Bucket=bucket, Key=out + "_SUCCESS", Body=b"")
