/**
 * Frees most of many small buffers, so that each of the allocator's pages stays partly used, and
 * then keeps the event loop busy above the limit of `watchLimit`. It exits once half of the memory
 * has been returned to the system.
 */
import { setImmediate } from "node:timers/promises";
import { watchLimit } from "../gc.ts";

const TOTAL_BYTES = 256 << 20;
const BUFFER_BYTES = 32 << 10;
const KEPT_EVERY = 8;

const buffers: (Uint8Array | undefined)[] = [];
while (buffers.length * BUFFER_BYTES < TOTAL_BYTES)
  buffers.push(new Uint8Array(BUFFER_BYTES).fill(1));
const targetBytes = process.memoryUsage.rss() - TOTAL_BYTES / 2;
for (const index of buffers.keys()) if (index % KEPT_EVERY !== 0) buffers[index] = undefined;

// With a limit of zero, every check collects.
watchLimit(new AbortController().signal, 0);
while (process.memoryUsage.rss() > targetBytes) await setImmediate();
console.log(`kept ${buffers.filter(Boolean).length} buffers`);
