"""Work for the recipe's handler. It copies the input's rows in the way that the file's name selects."""

import ctypes
import logging
import threading
from collections.abc import Iterator
from typing import Any

cut_off = threading.Event()


def notice_cut_off(record: logging.LogRecord) -> bool:
    if "raise the function's timeout" in record.getMessage():
        cut_off.set()
    return True


logging.getLogger("s3fence").addFilter(notice_cut_off)


class Row:
    """The row "slow" fails after the cut-off, which closes the writer with only the earlier rows."""

    def __init__(self, text: str) -> None:
        self.text = text

    def __str__(self) -> str:
        if self.text == "slow":
            print("reached the slow row", flush=True)
            cut_off.wait()
            raise TimeoutError
        return self.text


def storage_options(client: Any) -> dict[str, Any]:
    """The recipe passes only a client, so this stands in for Owner.storage_options."""
    key = client._get_credentials()
    return {"endpoint_url": client.meta.endpoint_url, "key": key.access_key, "secret": key.secret_key}


def with_pandas(client: Any, url: str, rows: Iterator[Row]) -> None:
    import pandas

    frame = pandas.DataFrame({"row": list(rows)})
    frame.to_csv(url, header=False, index=False, chunksize=1, storage_options=storage_options(client))


def with_s3fs(client: Any, url: str, rows: Iterator[Row]) -> None:
    import s3fs

    with s3fs.S3FileSystem(**storage_options(client)).open(url, "w") as file:
        for row in rows:
            print(row, file=file)


def with_parquet(client: Any, url: str, rows: Iterator[Row]) -> None:
    import pyarrow.parquet
    import s3fs

    schema = pyarrow.schema({"row": pyarrow.string()})
    files = s3fs.S3FileSystem(**storage_options(client))
    with pyarrow.parquet.ParquetWriter(url.removeprefix("s3://"), schema, filesystem=files) as writer:
        for row in rows:
            writer.write_table(pyarrow.table({"row": [str(row)]}))


def rewrite(client: Any, bucket: str, name: str) -> None:
    body = client.get_object(Bucket=bucket, Key=f"in/{name}")["Body"].read()
    if write := {"pandas": with_pandas, "s3fs": with_s3fs, "parquet": with_parquet}.get(name):
        write(client, f"s3://{bucket}/out/{name}", map(Row, body.decode().split()))
        return
    if name == "stuck" and b"slow" in body:
        print("reached the slow row", flush=True)
        ctypes.PyDLL(None).sleep(3600)  # holds the GIL
    client.put_object(Bucket=bucket, Key=f"out/{name}", Body=body)
