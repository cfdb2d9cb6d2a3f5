"""Run by occasional.py. For each input line, takes a lock, releases it, and prints the acquire's ms."""

import os
import sys
import time

import redis

import dlm

system, port = sys.argv[1], int(sys.argv[2])
if system == "dlm":
    client = dlm.Client(f"127.0.0.1:{port}")
else:
    ca, cert, key = (os.environ[name] for name in ("DLM_CA", "DLM_CERT", "DLM_KEY"))
    client = redis.Redis("127.0.0.1", port, ssl=True, ssl_ca_certs=ca, ssl_certfile=cert, ssl_keyfile=key)

for _ in sys.stdin:
    began = time.monotonic()
    with client.lock("python"):
        took = time.monotonic() - began
    print(1000 * took, flush=True)
