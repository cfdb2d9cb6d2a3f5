// This compiles if today's library can stand in for the release.

import * as today from "dlm-client";
import * as todayTesting from "dlm-client/testing";
import type * as releasedTesting from "./testing";
import type * as released from "./typescript";

export const values: typeof released = today;
export const fakes: typeof releasedTesting = todayTesting;

type Accepts<Wide, Narrow extends Wide> = [Wide, Narrow];

export type Results = [
  Accepts<released.HeldLock, today.HeldLock>,
  Accepts<released.Holder, today.Holder>,
  Accepts<released.Leader, today.Leader>,
  Accepts<released.Lock, today.Lock>,
  Accepts<released.LockGroup, today.LockGroup>,
  Accepts<released.LockPart, today.LockPart>,
  Accepts<released.LockState, today.LockState>,
  Accepts<released.PartitionLock, today.PartitionLock>,
  Accepts<released.PoolLock, today.PoolLock>,
  Accepts<released.Slot, today.Slot>,
  Accepts<released.StoredFile, today.StoredFile>,
  Accepts<released.Waiter, today.Waiter>,
];

// A test may pass a lock that it has written by hand.
export type Mocks = [
  Accepts<Pick<today.Client, "acquire" | "request">, Pick<released.Client, "acquire" | "request">>,
  Accepts<today.HeldLock, released.HeldLock>,
  Accepts<today.Lock, released.Lock>,
  Accepts<today.LockGroup, released.LockGroup>,
  Accepts<today.LockPart, released.LockPart>,
  Accepts<today.PartitionLock, released.PartitionLock>,
  Accepts<today.PoolLock, released.PoolLock>,
  Accepts<today.Slot, released.Slot>,
];

// Pick fails if an option has gone.
export type Options = [
  Accepts<Pick<today.ClientOptions, keyof released.ClientOptions>, released.ClientOptions>,
  Accepts<Pick<today.DivideOptions, keyof released.DivideOptions>, released.DivideOptions>,
  Accepts<Pick<today.LeadOptions, keyof released.LeadOptions>, released.LeadOptions>,
  Accepts<Pick<today.LockOptions, keyof released.LockOptions>, released.LockOptions>,
  Accepts<Pick<today.ObserveOptions, keyof released.ObserveOptions>, released.ObserveOptions>,
  Accepts<Pick<today.QueryOptions, keyof released.QueryOptions>, released.QueryOptions>,
  Accepts<Pick<today.ReadOptions, keyof released.ReadOptions>, released.ReadOptions>,
  Accepts<Pick<today.TryOptions, keyof released.TryOptions>, released.TryOptions>,
];
