import json

import s3fence


def handler(event, context):
    [message] = event["Records"]
    order = json.loads(message["body"])
    key = f"out/{order['id']}.json"
    with s3fence.guard("s3://bucket/" + key, file=True, deadline=context) as owner:
        s3 = owner.client()
        try:
            stored = json.load(s3.get_object(Bucket="bucket", Key=key)["Body"])
        except s3.exceptions.NoSuchKey:
            stored = None
        if stored is None or stored["version"] <= order["version"]:
            s3.put_object(Bucket="bucket", Key=key, Body=message["body"])
