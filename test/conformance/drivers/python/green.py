"""Runs the blocking driver in a program that gevent or eventlet has patched."""

import runpy
import sys

if sys.argv[1] == "gevent":
    from gevent import monkey

    monkey.patch_all()
else:
    import eventlet

    eventlet.monkey_patch()

runpy.run_module("blocking", run_name="__main__")
