"""A Celery task that runs on one worker at a time. See docs/python-services.md."""

import dlm
from celery import Celery

import ledger

app = Celery("tasks")  # reads CELERY_BROKER_URL
app.conf.beat_schedule = {"settle": {"task": "tasks.settle", "schedule": 1, "options": {"expires": 10}}}
locks = dlm.Client()  # reads DLM_SERVER; each forked worker process connects by itself


@app.task
def settle() -> str:
    hold = locks.lock("settle", hold_limit=600).take(blocking=False)
    if hold is None:
        return "skipped"
    with hold:
        for batch in ledger.open_batches():
            hold.check()  # raises LockLost
            ledger.settle(batch, hold.token)
    return "done"
