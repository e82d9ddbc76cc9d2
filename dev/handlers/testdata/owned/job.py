def rewrite(client, bucket, name):
    try:
        data = client.get_object(Bucket=bucket, Key="in/" + name)["Body"].read()
    except client.exceptions.NoSuchKey:
        client.delete_object(Bucket=bucket, Key="out/" + name)
        return
    client.put_object(Bucket=bucket, Key="out/" + name, Body=data.upper())
