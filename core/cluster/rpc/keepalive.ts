import { unlessAborted } from "../../lib/concurrency/unless-aborted.ts";
import type { Clock } from "../../ports/clock.ts";
import { ALIVE_MS } from "./snapshot.ts";

/** The value of a promise, or undefined after one keepalive interval of a snapshot. */
export function withinKeepalive<T>(promise: Promise<T>, clock: Clock): Promise<T | undefined> {
  const timer = new AbortController();
  void clock.sleep(ALIVE_MS, timer.signal).then(() => timer.abort());
  return unlessAborted(timer.signal, promise).finally(() => timer.abort());
}
