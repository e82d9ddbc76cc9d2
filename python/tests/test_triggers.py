"""The events, contexts and return values that each decorator of Worker accepts."""

import json
from decimal import Decimal
from types import MappingProxyType, SimpleNamespace
from unittest import mock
from urllib.parse import unquote_plus

import pytest
from events import EVENTS, batch, failed, on_bus, queued, read, scheduled, through_sns, uploads

import s3fence

S3_TEST = {"Service": "Amazon S3", "Event": "s3:TestEvent"}


def reporting(millis):
    return SimpleNamespace(get_remaining_time_in_millis=lambda: millis)


def test_notification_has_one_token_by_every_route(worker):
    event = uploads("a+%C3%BC")
    event["Records"][0]["unknown"] = ["<\n>", 2**70]
    seen = []

    def handle(job, record):
        seen.append((record, job.put("k", str(len(seen)).encode())))

    worker.s3(handle)(event, None)
    assert not failed(worker.s3_via_sqs(handle)(queued(json.dumps(event, indent=1), through_sns(event)), None))
    assert seen == [(event["Records"][0], outcome) for outcome in ("created", "kept", "kept")]


@pytest.mark.parametrize("source", ["s3", "s3_via_sqs"])
def test_notifications_out_of_order(worker, caplog, source):
    def deliver(sequencer, handle):
        event = uploads("a", sequencer=sequencer)
        getattr(worker, source)(handle)(event if source == "s3" else queued(event), None)

    def write(job, record):
        job.put("k", record["s3"]["object"]["sequencer"][-1].encode())

    deliver(2, write)
    deliver(1, write)
    assert read("k") == "2"

    deliver(4, lambda job, record: None)  # it gets its token before the earlier upload does
    deliver(3, write)
    overtaken = mock.Mock(side_effect=write)
    deliver(4, overtaken)
    assert (read("k"), overtaken.call_count) == ("4", 2)
    assert not [record for record in caplog.records if record.levelname == "ERROR"]


def test_eventbridge_events_through_a_queue_keep_their_order(any_worker):
    key = "in/a+b c%20%.txt"
    seen = []

    @any_worker.s3_via_sqs
    def handler(job, record):
        changed = record["s3"]["object"]
        seen.append((record["eventName"], unquote_plus(changed["key"]), job.put("out/size", b"%d" % changed["size"])))

    older, newer = (on_bus(key, sequencer=n, size=n) for n in (1, 2))
    for event in (newer, older, through_sns(newer)):
        assert not failed(handler(queued(event), None))
    assert seen == [("ObjectCreated:Put", key, outcome) for outcome in ("created", "superseded", "already-applied")]
    assert read("out/size") == "2"


def test_other_messages_fail_alone(listing_worker, caplog):
    handle = mock.Mock()
    others = ["", "text", None, {}, [], {"Records": None}, {"Records": [None]}, batch("a"), scheduled(), uploads("%")]
    for other in others:
        caplog.clear()
        event = queued(other, S3_TEST, through_sns(other), through_sns(S3_TEST), uploads("a"))
        assert failed(listing_worker.s3_via_sqs(handle)(event, None)) == ["0", "2"]
        assert ("quote_plus" if other == uploads("%") else "not an S3 notification") in caplog.text
    assert handle.call_count == len(others)


@pytest.mark.parametrize(("queue", "keys", "want"), [("q", "z bad a b", ["1"]), ("q.fifo", "z bad a", ["1", "2"])])
def test_every_record_of_a_message_is_tried(listing_worker, caplog, queue, keys, want):
    seen = []

    @listing_worker.s3_via_sqs
    def handler(job, record):
        seen.append(record["s3"]["object"]["key"])
        if seen[-1] == "bad":
            raise ValueError("a bad record")

    event = queued(uploads("z"), uploads("bad", ".s3fence/own", "a"), uploads("b"), queue=queue)
    assert failed(handler(event, None)) == want
    assert seen == keys.split()
    assert "ValueError: a bad record" in caplog.text


def test_eventbridge(worker):
    seen = []
    handler = worker.eventbridge(lambda job, event: seen.append((event, job.put("k", event["id"].encode()))))
    events = [scheduled("1"), scheduled("1"), {**scheduled("2"), "detail": {"order": 7}}, scheduled("1")]
    assert [handler(event, None) for event in events] == [None] * 4
    assert seen == list(zip(events, ["created", "already-applied", "replaced", "superseded"], strict=True))
    assert read("k") == "2"
    with pytest.raises(ZeroDivisionError):
        worker.eventbridge(lambda job, event: 1 / 0)(scheduled(), None)


def test_eventbridge_reads_only_the_fields_that_it_needs(worker):
    event = {**scheduled(), "account": 123456789012, "version": 0, "resources": "one"}
    worker.eventbridge(lambda job, _: job.put("k", b"handled"))(event, None)
    assert read("k") == "handled"


def test_eventbridge_refuses_constant_inputs(worker):
    handle = mock.Mock()
    inputs = [None, {}, "", "daily", {"id": "daily"}, {"Records": []}, ["daily"]]
    for name in ["id", "source", "detail-type", "time"]:
        inputs += [{**scheduled(), name: value} for value in ("", None, 7)]
        inputs.append({key: value for key, value in scheduled().items() if key != name})
    for event in [*inputs, {**scheduled(), "time": "03:00"}]:
        with pytest.raises(s3fence.Error, match="constant input"):
            worker.eventbridge(handle)(event, None)
    handle.assert_not_called()


def test_array_of_eventbridge_events(worker):
    for events in [[scheduled()], [scheduled("1"), scheduled("2")]]:
        with pytest.raises(s3fence.Error, match="MaxBatchSize") as raised:
            worker.eventbridge(print)(events, None)
        assert "constant input" not in str(raised.value)


def on_failure(event):
    return {"version": "1.0", "requestContext": {"condition": "RetriesExhausted"}, "requestPayload": event}


@pytest.mark.parametrize("source", EVENTS)
def test_resent_on_failure_record(worker, source):
    handle = mock.Mock()
    handler = getattr(worker, source)(handle)
    record = on_failure(EVENTS[source])
    with pytest.raises(s3fence.Error, match="on-failure destination.* only its requestPayload"):
        handler(record, None)
    handle.assert_not_called()
    handler(record["requestPayload"], None)
    handle.assert_called_once()


def test_on_failure_record_in_a_queue(listing_worker, caplog):
    assert failed(listing_worker.s3_via_sqs(print)(queued(on_failure(uploads("a")), uploads("a")), None)) == ["0"]
    assert "only its requestPayload" in caplog.text


def test_expiry_is_no_redelivery_of_its_upload(worker):
    outcomes = []
    handler = worker.s3(lambda job, record: outcomes.append(job.put("status", record["eventName"].encode())))
    upload, expiry = "ObjectCreated:Put", "LifecycleExpiration:Delete"
    for name, sequencer in [(upload, 1), (expiry, 1), (upload, 1), (upload, 2), (expiry, 1)]:
        event = uploads("a", sequencer=sequencer)
        event["Records"][0]["eventName"] = name
        handler(event, None)
    assert outcomes == ["created", "replaced", "superseded", "replaced", "superseded"]


@pytest.mark.parametrize("used", EVENTS)
def test_error_names_the_right_decorator(worker, used):
    handler = getattr(worker, used)(lambda job, record: None)
    for right, event in [*EVENTS.items(), ("s3_via_sqs", queued(through_sns(uploads("a"))))]:
        if (used, right) == ("s3_via_sqs", "sqs"):
            with pytest.raises(s3fence.Error, match="with @worker.sqs"):
                handler(event, None)
        elif used == right or (used, right) == ("sqs", "s3_via_sqs"):
            assert handler(event, None) in (None, {"batchItemFailures": []})
        else:
            with pytest.raises(s3fence.Error, match=f"; use @worker.{right} for"):
                handler(event, None)
    with pytest.raises(s3fence.Error, match="subscribe a queue"):
        handler({"Records": [{"EventSource": "aws:sns", "Sns": through_sns(uploads("a"))}]}, None)


@pytest.mark.parametrize("source", EVENTS)
def test_mappings_become_dicts(worker, source):
    seen = []
    handler = getattr(worker, source)(lambda job, record: seen.append(json.dumps(record)))
    mappings = json.loads(json.dumps(EVENTS[source]), object_hook=MappingProxyType)
    for event in [EVENTS[source], mappings, dict(mappings)]:
        handler(event, None)
    assert seen == [seen[0]] * 3
    with pytest.raises(TypeError, match="SimpleNamespace.* pass the raw event"):
        handler(SimpleNamespace(**EVENTS[source]), None)


def test_contexts(worker):
    jobs = []
    handler = worker.s3(lambda job, _: jobs.append(job))
    others = [SimpleNamespace(get_remaining_time_in_millis=None), *map(reporting, [None, True, float("nan"), 1j])]
    for context in [None, {}, "", object(), mock.Mock(), mock.MagicMock(), *others]:
        handler(uploads("a"), context)
        assert jobs[-1].context is context
        assert jobs[-1].get_remaining_time_in_millis() > 900_000
    for millis in [0, -1, 1.0, Decimal(50)]:
        with pytest.raises(s3fence.Error, match="return more") as raised:
            handler(uploads("a"), reporting(millis))
        assert raised.value.reason == "out-of-time"


@pytest.mark.parametrize("source", ["sqs", "s3_via_sqs"])
def test_returned_failures_fail_the_message(listing_worker, caplog, source):
    failures = {"batchItemFailures": [{"itemIdentifier": "0"}]}
    results = [
        {"batchItemFailures": []},
        failures,
        {"batchItemFailures": None},
        {"statusCode": 500},
        False,
        mock.Mock(),
    ]
    handler = getattr(listing_worker, source)(mock.Mock(side_effect=results))
    assert failed(handler(queued(*[uploads("a")] * len(results)), None)) == ["1"]
    assert "returned batchItemFailures" in caplog.text
    assert listing_worker.s3(lambda job, _: failures)(uploads("a"), None) is None


def test_message_knows_its_share_of_the_time(worker):
    shares = []
    worker.sqs(lambda job, _: shares.append(job.get_remaining_time_in_millis()))(batch("a", "b"), reporting(80_000_000))
    assert shares[0] < 40_000_000 < shares[1]
