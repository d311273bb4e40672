/**
 * Reads LOKITS_THREAD_START_BYTES, which sets how many bytes the running queries scan on the main
 * thread before worker threads are started.
 */

/** Scanning this much takes about as long as starting a thread. */
const DEFAULT_BYTES = 32 << 20;

/** Throws if the variable is neither blank nor a whole number. */
export function threadStartBytes(): number {
  const text = process.env["LOKITS_THREAD_START_BYTES"] ?? "";
  if (text === "") return DEFAULT_BYTES;
  if (/^\d+$/.test(text)) return Number(text);
  throw new Error(
    "invalid value for the variable LOKITS_THREAD_START_BYTES: want a whole number of bytes",
  );
}
