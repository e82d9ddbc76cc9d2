import s3fence

with s3fence.guard("s3://bucket/sales/") as sales, s3fence.guard("s3://bucket/summary/") as summary:
    sales.client().put_object(Bucket="bucket", Key="sales/rows.csv", Body=b"a,40\nb,2")
    summary.client().put_object(Bucket="bucket", Key="summary/total.csv", Body=b"42")
