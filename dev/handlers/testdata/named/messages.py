import os

import s3fence

worker = s3fence.Worker("s3://" + os.environ["BUCKET"], scope="messages")


@worker.sqs
def handler(job, message):
    if "SequenceNumber" not in message["attributes"]:
        raise ValueError("this handler requires a FIFO queue")
    key = f"latest/{message['attributes']['MessageGroupId']}.txt"
    job.put(key, f"made from {message['body']}".encode())
