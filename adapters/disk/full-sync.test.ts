/** Runs the sync for macOS on Linux, with a command that Linux has and one that it lacks. */
import assert from "node:assert/strict";
import { closeSync, openSync } from "node:fs";
import { test } from "node:test";
import { createFullSync } from "./full-sync.ts";

const skip = process.platform !== "linux";
const F_GETFD = 1;
const UNKNOWN_COMMAND = 51;

test("a full sync uses fsync only if its command fails", { skip }, async () => {
  const file = openSync(import.meta.filename, "r");
  // This device cannot be synced, which shows whether fsync is called.
  const device = openSync("/dev/null", "w");
  try {
    const supported = createFullSync("libc.so.6", F_GETFD);
    await Promise.all([supported(file), supported(device)]);
    await supported(device);
    const unsupported = createFullSync("libc.so.6", UNKNOWN_COMMAND);
    await Promise.all([unsupported(file), assert.rejects(unsupported(device), /EINVAL/)]);
  } finally {
    closeSync(file);
    closeSync(device);
  }
});

test("a full sync fails if its library cannot be loaded", { skip }, async () => {
  const sync = createFullSync("missing.so", F_GETFD);
  for (let call = 0; call < 2; call++) await assert.rejects(sync(1), /missing\.so/);
});
