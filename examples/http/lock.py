"""Runs five steps of work under a lock, using the HTTP API. DLM_SERVER is HOST:PORT[,HOST:PORT...].

This shows the protocol. In a program, use the library in sdk/python.
"""
import contextlib, http.client, json, os, signal, sys, time

SERVERS = [s.strip() for s in os.environ.get("DLM_SERVER", "127.0.0.1:50051").split(",")]
TTL, STEP = 30, 0.5  # seconds; a step must take less than a third of the TTL

class Failed(Exception):
    def __init__(self, message, reason=None):
        super().__init__(message)
        self.reason = reason

def now():
    return time.clock_gettime(time.CLOCK_BOOTTIME)  # keeps counting while the machine is suspended

def ask(path, patience=TTL, **body):
    """Repeats a request until a server answers. Adds "until", the end of the lease, to the answer."""
    give_up = now() + patience
    while (sent := now()) < give_up:
        try:
            with contextlib.closing(http.client.HTTPConnection(SERVERS[0], timeout=5)) as c:
                c.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
                response = c.getresponse()
                if response.status not in (502, 503, 504):
                    answer = json.load(response)
                    if response.status >= 300:
                        raise Failed(answer["message"], answer["reason"])
                    return {**answer, "until": sent + 0.9 * answer.get("held_ms", 0) / 1000}  # NTP may slow the clock by 10%
        except (OSError, ValueError, http.client.HTTPException):
            pass
        SERVERS.append(SERVERS.pop(0))  # try the next server
        time.sleep(0.2)
    raise Failed("no server answered " + path + " in time")

def acquire(session, sequence):
    """Waits for the lock. Requests with the same sequence keep one place in the queue."""
    while True:
        try:
            answer = ask("/v1/locks/reports/acquire", session=session, sequence=sequence, poll=3)
            if "token" in answer:  # otherwise 202: still waiting
                return answer["token"]
        except Failed as e:
            if e.reason not in ("sequence_reused", "too_old"):
                raise
            sequence = ask("/v1/sessions/renew", session=session)["sequence"]

def main():
    opened = ask("/v1/sessions", ttl=TTL)
    session = opened["session"]
    try:
        token = acquire(session, opened["sequence"])
        for step in range(1, 6):
            lease = ask("/v1/locks/reports/renew", session=session, token=token)  # fails if the lock is lost
            if now() + STEP >= lease["until"]:
                raise Failed("the lock may be lost: the lease ends before the next step would")
            print("step", step, "token", token, flush=True)  # pass the token to the resource you change
            time.sleep(STEP)
    finally:  # releases the lock or leaves the queue; if it fails, the session expires
        with contextlib.suppress(Failed):
            ask("/v1/sessions/close", patience=10, session=session)

signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
try:
    main()
except Failed as e:
    sys.exit(str(e))
