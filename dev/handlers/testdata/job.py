"""The reader's part of the Python examples: CSV to Parquet, and the unguarded twin."""

import io
import os
from typing import Any
from urllib.parse import unquote_plus

import boto3
import pyarrow.csv
import pyarrow.parquet


def convert(rows: bytes) -> bytes:
    out = io.BytesIO()
    table = pyarrow.csv.read_csv(io.BytesIO(rows))
    pyarrow.parquet.write_table(table, out, compression="zstd" if "FIXED" in os.environ else "snappy")
    return out.getvalue()


def rewrite(client: Any, bucket: str, name: str) -> None:
    try:
        rows = client.get_object(Bucket=bucket, Key=f"in/{name}")["Body"].read()
    except client.exceptions.NoSuchKey:
        client.delete_object(Bucket=bucket, Key=f"out/{name}")
        return
    client.put_object(Bucket=bucket, Key=f"out/{name}", Body=convert(rows))


def unguarded(event: Any, context: Any) -> None:
    for record in event["Records"]:
        key = unquote_plus(record["s3"]["object"]["key"])
        if key.startswith("in/") and not key.endswith("/"):
            rewrite(boto3.client("s3"), record["s3"]["bucket"]["name"], key.removeprefix("in/"))
