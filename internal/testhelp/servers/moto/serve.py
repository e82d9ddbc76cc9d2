"""Moto's server on 127.0.0.1, one request at a time, for s3fence's tests.

moto_server itself answers every request in its own thread, and its UpdateItem
is not atomic across threads: two callers of one counter got the same number.
"""

import functools
import gc
import os
import signal
import sys

from moto.server import DomainDispatcherApplication, create_backend_app
from werkzeug.serving import make_server

port = int(sys.argv[1])

# By default the collector rescans moto's large, static service models again and again.
gc.set_threshold(100_000)

# Nothing is persisted, so no graceful shutdown is needed. Not even a request
# in progress may delay the exit.
for sig in (signal.SIGTERM, signal.SIGINT):
    signal.signal(sig, lambda *_: os._exit(0))

# For each request, moto searches the modules of all its services twice for the same host.
app = DomainDispatcherApplication(create_backend_app)
app.get_backend_for_host = functools.cache(app.get_backend_for_host)

# Like run_simple(threaded=False), except that this can report when
# make_server has bound the port.
server = make_server("127.0.0.1", port, app, threaded=False)
print("s3fence: moto is listening", flush=True)
server.serve_forever()
