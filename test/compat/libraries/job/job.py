"""The job of main.go, in Python."""

import sys

import dlm

name: str = sys.argv[1]
with (
    dlm.Client() as client,
    client.lock(f"jobs/{name}") as lock,
    client.pool("phones", select=f"name={name}") as phone,
):
    for line in sys.stdin:
        lock.append(f"{name}.log", line.strip() + ",")
        phone.check()
        print(phone.token, flush=True)
    phone.mark_clean()
