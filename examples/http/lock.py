"""Runs five steps of work under a lock, using the HTTP API."""
import json, math, os, time, urllib.error, urllib.request

SERVER = "http://" + os.environ.get("DLM_SERVER", "127.0.0.1:50051")

def now():
    return time.clock_gettime(time.CLOCK_MONOTONIC_RAW)  # not adjusted by NTP

def ask(path, until=math.inf, **body):
    while (sent := now()) < until:
        try:
            request = urllib.request.Request(SERVER + path, json.dumps(body).encode(), {"Content-Type": "application/json"})
            answer = json.load(urllib.request.urlopen(request, timeout=None if until == math.inf else until - sent))
            return answer, sent + answer.get("held_ms", 0) / 1000
        except urllib.error.HTTPError as e:
            if e.code != 503:
                raise SystemExit(json.load(e)["message"])  # the lock is lost
        except (OSError, ValueError):
            pass  # the server is unavailable: retry
        time.sleep(0.2)
    raise SystemExit("the lock may be lost: no answer in time")

lock, _ = ask("/v1/locks/reports/acquire", ttl=30)
mine, until = {"session": lock["session"], "token": lock["token"]}, math.inf
try:
    for step in range(1, 6):
        _, until = ask("/v1/locks/reports/renew", until, **mine)  # renew at least every third of the TTL
        print("step", step, "token", lock["token"], flush=True)  # pass the token to the resource you change
        time.sleep(0.5)
finally:  # release even after a loss: the next holder may be waiting for it
    ask("/v1/locks/reports/release", until, **mine)
