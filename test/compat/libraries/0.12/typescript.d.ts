// The declarations of release 0.12, without comments and private members.
type Callback<L, T> = (lock: L) => T | PromiseLike<T>;
type Selecting = {
    select: string;
};
type OfPool = {
    pool: true;
} | Selecting;
type InBackground = {
    releaseInBackground: true;
};
export declare class Client {
    constructor(options?: ClientOptions);
    request<T>(name: string, callback: Callback<HeldLock, T>): Promise<T>;
    request<T, L extends PoolLock = PoolLock>(name: string, options: LockOptions & OfPool, callback: Callback<L, T>): Promise<T>;
    request<T, L extends PoolLock = PoolLock>(name: string, options: TryOptions & OfPool, callback: Callback<L | null, T>): Promise<T>;
    request<T>(name: string, options: LockOptions, callback: Callback<HeldLock, T>): Promise<T>;
    request<T>(name: string, options: TryOptions, callback: Callback<HeldLock | null, T>): Promise<T>;
    acquire<L extends PoolLock = PoolLock>(name: string, options: LockOptions & Selecting & InBackground): Promise<L & Disposable>;
    acquire<L extends PoolLock = PoolLock>(name: string, options: TryOptions & Selecting & InBackground): Promise<(L & Disposable) | null>;
    acquire<L extends PoolLock = PoolLock>(name: string, options: LockOptions & Selecting): Promise<L>;
    acquire<L extends PoolLock = PoolLock>(name: string, options: TryOptions & Selecting): Promise<L | null>;
    acquire(name: string, options: LockOptions & {
        releaseInBackground: true;
    }): Promise<HeldLock & Disposable>;
    acquire(name: string, options: TryOptions & {
        releaseInBackground: true;
    }): Promise<(HeldLock & Disposable) | null>;
    acquire(name: string, options?: LockOptions): Promise<HeldLock>;
    acquire(name: string, options: TryOptions): Promise<HeldLock | null>;
    requestAll<T>(names: Iterable<string>, callback: Callback<LockGroup, T>): Promise<T>;
    requestAll<T>(names: Iterable<string>, options: LockOptions, callback: Callback<LockGroup, T>): Promise<T>;
    requestAll<T>(names: Iterable<string>, options: TryOptions, callback: Callback<LockGroup | null, T>): Promise<T>;
    acquireAll(names: Iterable<string>, options: LockOptions & {
        releaseInBackground: true;
    }): Promise<LockGroup & Disposable>;
    acquireAll(names: Iterable<string>, options: TryOptions & {
        releaseInBackground: true;
    }): Promise<(LockGroup & Disposable) | null>;
    acquireAll(names: Iterable<string>, options?: LockOptions): Promise<LockGroup>;
    acquireAll(names: Iterable<string>, options: TryOptions): Promise<LockGroup | null>;
    lead<T>(name: string, options: LeadOptions, callback: Callback<HeldLock, T>): Promise<T>;
    divide(name: string, options: DivideOptions, work: (partition: number, lock: PartitionLock) => unknown): Promise<void>;
    observe(name: string, options?: ObserveOptions): AsyncGenerator<Leader | null, void, undefined>;
    lookup(name: string, options?: QueryOptions): Promise<LockState>;
    check(name: string, token: bigint, options?: QueryOptions): Promise<boolean>;
    files(prefix?: string, options?: QueryOptions): AsyncGenerator<StoredFile, void, undefined>;
    read(file: string, options?: ReadOptions): AsyncGenerator<Uint8Array, void, undefined>;
    close(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
export declare class DlmError extends Error {
    readonly reason: string;
    constructor(message: string, reason: string);
}
export declare class NotAcquiredError extends DlmError {
}
export declare class LockLostError extends DlmError {
}
export declare class UnavailableError extends DlmError {
}
export declare class AccessDeniedError extends DlmError {
}
export declare class TlsError extends DlmError {
}
export declare class InvalidArgumentError extends DlmError {
    constructor(message: string, reason?: string);
}
export declare class NotFoundError extends InvalidArgumentError {
}
export declare class LimitExceededError extends DlmError {
}
export declare class ServerTooOldError extends DlmError {
}
export declare class ClusterMismatchError extends DlmError {
}
export interface LockPart {
    readonly name: string;
    readonly token: bigint;
    readonly slots: readonly number[];
    append(file: string, data: string | Uint8Array): Promise<number>;
    delete(file: string): Promise<void>;
}
interface Held {
    readonly signal: AbortSignal;
    held(): boolean;
    extend(holdLimitMs?: number): Promise<void>;
    release(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
export interface HeldLock extends LockPart, Held {
}
export interface PoolLock extends HeldLock {
    readonly namedSlots: readonly Slot[];
    markClean(): void;
    markDisabled(why?: string): void;
}
export interface Lock extends Omit<LockPart, "delete">, Omit<Held, "extend"> {
}
export type PartitionLock = Pick<HeldLock, "name" | "token" | "signal" | "held">;
export interface LockGroup extends Held {
    readonly locks: readonly LockPart[];
}
export interface ClientOptions {
    servers?: string | readonly string[];
    ca?: string;
    cert?: string;
    key?: string;
    token?: string;
    tokenFile?: string;
    label?: string;
    retryForMs?: number;
}
export interface LeadOptions {
    ttlMs?: number;
    waitMs?: number;
    signal?: AbortSignal;
    value?: string;
}
export interface LockOptions extends LeadOptions {
    mode?: "exclusive" | "shared";
    permits?: number;
    pool?: boolean;
    select?: string;
    weight?: number;
    holdLimitMs?: number;
    lockDelayMs?: number;
    atLeastMs?: number;
    releaseInBackground?: boolean;
    ifAvailable?: false;
}
export interface TryOptions extends Omit<LockOptions, "ifAvailable"> {
    ifAvailable: boolean;
}
export interface DivideOptions {
    partitions: number;
    ttlMs?: number;
    signal?: AbortSignal;
}
export interface ObserveOptions {
    withinMs?: number;
    signal?: AbortSignal;
}
export interface QueryOptions {
    signal?: AbortSignal;
}
export interface ReadOptions extends QueryOptions {
    offset?: number;
}
export interface Slot {
    readonly number: number;
    readonly name: string;
    readonly attributes: Readonly<Record<string, string>>;
    readonly dirty: boolean;
}
export interface Waiter {
    readonly label: string;
    readonly mode: "exclusive" | "shared";
    readonly ageMs?: number;
}
export interface Holder extends Waiter {
    readonly token: bigint;
    readonly value: string;
    readonly slots: readonly number[];
    readonly revoked: boolean;
    readonly kept: boolean;
}
export interface LockState {
    readonly holders: readonly Holder[];
    readonly waiters: readonly Waiter[];
    readonly more: boolean;
    readonly lockDelayMs?: number;
}
export interface StoredFile {
    readonly name: string;
    readonly lock: string;
    readonly length: number;
}
export interface Leader {
    readonly token: bigint;
    readonly value: string;
}
export {};
