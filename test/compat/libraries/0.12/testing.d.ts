// The declarations of dlm-client/testing in release 0.12.
import { Client } from "./typescript";
export declare class Fake {
    constructor(options?: {
        appendBytes?: number;
    });
    client(label?: string): Client;
    lose(name: string, { slot }?: {
        slot?: number;
    }): void;
    loseClient(label: string): void;
    revoke(name: string, why?: string): void;
    beginOutage(): void;
    endOutage(): void;
    applyInventory(name: string, slots: Readonly<Record<string, Readonly<Record<string, string>>>>): number;
    setPool(name: string, size: number): number;
    disableSlot(name: string, slot: number): number;
    enableSlot(name: string, slot: number): number;
    removePool(name: string): void;
    holders(name: string): string[];
    waiters(name: string): string[];
    read(file: string): Uint8Array;
}
