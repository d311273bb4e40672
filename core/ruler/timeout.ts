import { Unavailable } from "../model/errors.ts";
import type { Clock } from "../ports/clock.ts";

export interface TimeoutOptions {
  readonly clock: Clock;
  readonly ms: number;
  readonly signal?: AbortSignal;
}

/** Rejects with Unavailable on timeout, even if the work ignores its signal. */
export async function withTimeout<T>(
  { clock, ms, signal }: TimeoutOptions,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  signal?.throwIfAborted();
  const controller = new AbortController();
  const end = () => controller.abort();
  signal?.addEventListener("abort", end);
  try {
    const working = work(controller.signal);
    const timeout = clock.sleep(ms, controller.signal).then(() => {
      throw new Unavailable(`no answer within ${ms / 1000}s`);
    });
    return await Promise.race([working, timeout]);
  } finally {
    signal?.removeEventListener("abort", end);
    end();
  }
}
