"""When a put copies a large bytearray."""

import tracemalloc
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from events import read, uploads

import s3fence
from s3fence._child import Child, Reply

SIZE = 4 << 20


def test_large_bytearray_is_not_copied_without_threads(worker: s3fence.Worker) -> None:
    buffer = bytearray(SIZE)
    tracemalloc.start()
    try:
        with mock.patch("threading.active_count", return_value=1):  # other tests may leave threads behind
            worker.s3(lambda job, _: job.put("k", buffer))(uploads("a"), None)
        assert tracemalloc.get_traced_memory()[1] < SIZE / 2
    finally:
        tracemalloc.stop()
    assert read("k") == "\0" * SIZE


def test_thread_can_resize_a_large_bytearray(worker: s3fence.Worker) -> None:
    buffer = bytearray(SIZE)
    ask = Child.ask
    with ThreadPoolExecutor(1) as pool:
        pool.submit(int).result()  # starts the thread

        def ask_after_a_change(child: Child, request: Reply, deadline: float, body: bytes | memoryview = b"") -> Reply:
            if request["op"] == "put":
                pool.submit(buffer.append, 1).result()
            return ask(child, request, deadline, body)

        with mock.patch.object(Child, "ask", ask_after_a_change):
            worker.s3(lambda job, _: job.put("k", buffer))(uploads("a"), None)
    assert read("k") == "\0" * SIZE
