"""The reader's database and queue. Each line of the standard input is a message, whose result is printed."""

import os
import select
import urllib.error
import urllib.request


def read_order(order):
    try:
        return urllib.request.urlopen(os.environ["API"] + "/" + order).read()
    except urllib.error.HTTPError as error:
        if error.code != 404:
            raise OSError(error.code) from None
        return None


class Message:
    def __init__(self, body):
        self.body = body

    def ack(self):
        print("result: done")

    def retry(self, delay):
        print("result: failed")


def receive(timeout):
    if not select.select([0], [], [], 0.05)[0]:
        return []
    return [Message(body) for body in os.read(0, 1024).decode().split()]
