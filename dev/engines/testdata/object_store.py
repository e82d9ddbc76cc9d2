"""Write to $OUT with a library that is built on Rust's object_store. The arguments name the library and its options."""

import os
import sys

library, choice = sys.argv[1:]
url = os.environ["OUT"] + "/" + library
if choice == "second":
    options = {"aws_endpoint_url_s3": os.environ["REPLICA"]}
elif choice == "endpoint":
    options = {"aws_endpoint_url": os.environ["REPLICA"]}
else:
    options = {"aws_virtual_hosted_style_request": str(choice == "virtual-hosted").lower()}

if library == "obstore":
    from obstore.store import S3Store

    bucket, _, key = url.removeprefix("s3://").partition("/")
    S3Store(bucket, config=options).put(key, b"1")
elif library == "lance":
    import lance
    import pyarrow as pa

    lance.write_dataset(pa.table({"a": [1]}), url, storage_options=options)
else:
    import polars as pl

    frame = pl.DataFrame({"a": [1]})
    write = frame.write_delta if library == "delta-rs" else frame.write_parquet
    write(url, storage_options=options)
