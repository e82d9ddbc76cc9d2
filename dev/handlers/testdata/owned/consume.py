# ruff: noqa: F821  (a fragment: the tests supply the other names)
import boto3

plain = boto3.client("s3")


def consume(bucket, name, context):
    key = "in/" + name
    with s3fence.guard(f"s3://{bucket}/out/{name}", file=True, deadline=context) as owner:
        guarded = owner.client()
        try:
            source = guarded.get_object(Bucket=bucket, Key=key)
        except guarded.exceptions.NoSuchKey:
            return  # another delivery has done the work
        data = source["Body"].read().upper()  # your conversion
        guarded.put_object(Bucket=bucket, Key="out/" + name, Body=data)

    # The output is stored. Delete with the plain client, because the guarded one can change only the output.
    try:
        plain.head_object(Bucket=bucket, Key=key, IfMatch=source["ETag"])
        plain.delete_object(Bucket=bucket, Key=key, IfMatch=source["ETag"])
    except plain.exceptions.ClientError as error:
        # With 404 or 412, the input is already deleted, or a newer upload has replaced it.
        if error.response["ResponseMetadata"]["HTTPStatusCode"] not in (404, 412):
            raise
