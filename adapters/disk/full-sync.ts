/**
 * Syncs a file so that it survives a power failure. On macOS, `fsync` leaves the data in the drive's
 * cache, and only `fcntl(F_FULLFSYNC)` empties that. Node and Deno use the latter, but Bun does not. On
 * Windows all three call `FlushFileBuffers`.
 */
import { fsync } from "node:fs";
import { promisify } from "node:util";
import type { Worker } from "node:worker_threads";

const F_FULLFSYNC = 51;

/** A foreign call blocks its thread, so it gets one of its own. */
const THREAD_SOURCE = `
const { parentPort, workerData: { library, command } } = require("node:worker_threads");
const { fcntl } = require("bun:ffi").dlopen(library, {
  fcntl: { args: ["i32", "i32"], returns: "i32" },
}).symbols;
parentPort.on("message", (fd) => parentPort.postMessage(fcntl(fd, command) !== -1));
`;

/** Undefined where the runtime's own sync is enough. */
export const fullSync =
  process.platform === "darwin" && "Bun" in globalThis
    ? createFullSync("/usr/lib/libSystem.B.dylib", F_FULLFSYNC)
    : undefined;

/** Like SQLite, it uses `fsync` if the command fails, as it does on network file systems. */
export function createFullSync(library: string, command: number): (fd: number) => Promise<void> {
  // Other platforms do not pay for loading this module.
  const threads = process.getBuiltinModule("node:worker_threads");
  const waiting: { resolve: (isSynced: boolean) => void; reject: (error: Error) => void }[] = [];
  let thread: Worker | undefined;
  const startThread = () =>
    new threads.Worker(THREAD_SOURCE, { eval: true, workerData: { library, command } })
      .on("message", (isSynced: boolean) => {
        waiting.shift()!.resolve(isSynced);
        if (waiting.length === 0) thread!.unref();
      })
      .on("error", (error: Error) => {
        thread = undefined;
        for (const { reject } of waiting.splice(0)) reject(error);
      });
  return async (fd) => {
    const isSynced = await new Promise<boolean>((resolve, reject) => {
      thread ??= startThread();
      waiting.push({ resolve, reject });
      thread.ref();
      thread.postMessage(fd);
    });
    if (!isSynced) await promisify(fsync)(fd);
  };
}
