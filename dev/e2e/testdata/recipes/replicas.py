import boto3
from botocore.exceptions import ClientError

s3 = boto3.client("s3")


def update(key, change):
    while True:
        try:
            old = s3.get_object(Bucket="bucket", Key=key)
            data, condition = old["Body"].read(), {"IfMatch": old["ETag"]}
        except s3.exceptions.NoSuchKey:
            data, condition = None, {"IfNoneMatch": "*"}
        try:
            return s3.put_object(Bucket="bucket", Key=key, Body=change(data), **condition)
        except ClientError as error:
            details = error.response["Error"]
            if details["Code"] != "PreconditionFailed" or "Reason" in details:
                raise  # another failure, or a newer deploy has taken over
