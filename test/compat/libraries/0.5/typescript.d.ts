// The declarations of release 0.5, without comments and private members.
type Callback<L, T> = (lock: L) => T | PromiseLike<T>;
export declare class Client {
    constructor(options?: ClientOptions);
    request<T>(name: string, callback: Callback<Lock, T>): Promise<T>;
    request<T>(name: string, options: LockOptions, callback: Callback<Lock, T>): Promise<T>;
    request<T>(name: string, options: TryOptions, callback: Callback<Lock | null, T>): Promise<T>;
    acquire(name: string, options: LockOptions & { releaseInBackground: true }): Promise<Lock & Disposable>;
    acquire(name: string, options: TryOptions & { releaseInBackground: true }): Promise<(Lock & Disposable) | null>;
    acquire(name: string, options?: LockOptions): Promise<Lock>;
    acquire(name: string, options: TryOptions): Promise<Lock | null>;
    lead<T>(name: string, options: LeadOptions, callback: Callback<Lock, T>): Promise<T>;
    observe(name: string, options?: ObserveOptions): AsyncGenerator<Leader | null, void, undefined>;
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
export declare class LimitExceededError extends DlmError {
}
export declare class ServerTooOldError extends DlmError {
}
export declare class ClusterMismatchError extends DlmError {
}
export interface Lock {
    readonly name: string;
    readonly token: bigint;
    readonly slots: readonly number[];
    readonly signal: AbortSignal;
    held(): boolean;
    append(file: string, data: string | Uint8Array): Promise<number>;
    release(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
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
export interface ObserveOptions {
    withinMs?: number;
    signal?: AbortSignal;
}
export interface Leader {
    readonly token: bigint;
    readonly value: string;
}
export {};
