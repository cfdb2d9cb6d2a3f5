// The declarations of dlm-client/testing in release 0.6.
import { Client } from "./typescript";
export declare class Fake {
    client(label?: string): Client;
    lose(name: string): void;
    revoke(name: string, why?: string): void;
    holders(name: string): string[];
    waiters(name: string): string[];
    read(file: string): Uint8Array;
}
