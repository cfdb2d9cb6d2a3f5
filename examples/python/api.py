"""A FastAPI handler that serves one request at a time for each account. See docs/python-services.md."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from uuid import UUID

import dlm
from fastapi import FastAPI, HTTPException, Request

import ledger


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[dict[str, dlm.aio.Client]]:
    async with dlm.aio.Client() as locks:
        yield {"locks": locks}


app = FastAPI(lifespan=lifespan)


@app.post("/accounts/{account}/payout", status_code=204)
async def pay_out(account: UUID, request: Request) -> None:
    locks: dlm.aio.Client = request.state.locks
    try:
        async with locks.lock(f"accounts/{account}", wait=2, hold_limit=60) as lock:
            await ledger.pay_out(account, lock.token)
    except dlm.NotAcquired as e:
        raise HTTPException(409, "another payout is in progress") from e
    except dlm.Unavailable as e:
        raise HTTPException(503, "try again later") from e
    except dlm.LockLost as e:
        raise HTTPException(500, "the payout may have been made") from e
