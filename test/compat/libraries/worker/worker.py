"""The worker of main.go, in Python."""

import os
import sys
import threading

import dlm

leave = threading.Event()


def await_end_of_input() -> None:
    sys.stdin.read()
    leave.set()


def work(partition: int, hold: dlm.Hold) -> None:
    os.write(1, b"start %d\n" % partition)  # print could mix the lines of two threads
    hold.lost.wait()
    os.write(1, b"stop %d\n" % partition)


threading.Thread(target=await_end_of_input, daemon=True).start()
with dlm.Client() as client:
    client.divide("orders", 12, work, stop=leave)
