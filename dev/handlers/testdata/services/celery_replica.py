"""Runs a Celery worker on a broker in memory, and sends it a task for each line of the standard input."""

import sys

from celery.contrib.testing.worker import start_worker
from tasks import app, export_order

app.conf.update(broker_url="memory://", result_backend="cache+memory://", broker_transport_options={"polling_interval": 0.02})
if export_order.default_retry_delay * export_order.max_retries < 15 * 60:
    sys.exit("the task's retries do not outlast a blocked key")
export_order.default_retry_delay = 0
export_order.max_retries = 1

with start_worker(app, perform_ping_check=False):
    for line in sys.stdin:
        result = export_order.delay(line.strip())
        result.get(propagate=False, interval=0.02)
        print("result: done" if result.successful() else "result: failed", file=sys.__stdout__)
