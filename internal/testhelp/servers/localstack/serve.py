"""LocalStack's S3 on 127.0.0.1, for s3fence's tests. It keeps its files in the current folder."""

import functools
import os
import runpy
import sys

from twisted.internet import endpoints

port = sys.argv[1]

# None of the caller's settings may reach it.
os.environ.clear()
os.environ.update(
    PATH=os.defpath,
    HOME=os.getcwd(),
    SERVICES="s3",
    EAGER_SERVICE_LOADING="1",
    GATEWAY_LISTEN=f"127.0.0.1:{port}",
    LOCALSTACK_HOST=f"localhost:{port}",
    S3_SKIP_SIGNATURE_VALIDATION="0",  # by default, an expired request is applied
    FILESYSTEM_ROOT=os.getcwd(),
    CONFIG_DIR=os.getcwd(),
    # No telemetry, no downloads and no DNS server.
    DISABLE_EVENTS="1",
    SKIP_SSL_CERT_DOWNLOAD="1",
    DNS_ADDRESS="0",
    AWS_EC2_METADATA_DISABLED="true",
    # In a container it would ping the bridge, open Docker's socket and rewrite resolv.conf.
    OVERRIDE_IN_DOCKER="0",
    DOCKER_BRIDGE_IP="127.0.0.1",
    DOCKER_CMD="false",
)


def stay_local(event: str, args: tuple) -> None:
    """Refuses to look up, contact or listen on anything but this machine, whatever the settings have missed."""
    if event in ("socket.bind", "socket.connect", "socket.sendto"):
        host = args[1][0] if isinstance(args[1], tuple) else args[1]
    elif event in ("socket.getaddrinfo", "socket.gethostbyname"):
        host = args[0]
    else:
        return
    if host not in ("127.0.0.1", "::1", "localhost"):
        print(f"s3fence: kept LocalStack from reaching {host}", flush=True)
        raise OSError(f"{host} is not this machine")


# LocalStack ignores an IPv4 address in GATEWAY_LISTEN, and would listen on every interface.
endpoints.TCP4ServerEndpoint = functools.partial(endpoints.TCP4ServerEndpoint, interface="127.0.0.1")
sys.addaudithook(stay_local)
runpy.run_module("localstack.runtime.main", run_name="__main__")
