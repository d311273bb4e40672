/** Aborts a request that stalls or exceeds its total timeout. */
import { deferred } from "../../lib/concurrency/deferred.ts";
import type { Clock } from "../../ports/clock.ts";
import { setDeadline } from "./deadline.ts";
import { NO_RESPONSE, RemoteFailure } from "./failure.ts";

export interface RequestTimeouts {
  /** How long a server may send nothing. */
  readonly silenceMs: number;
  /** The limit for the whole request; infinite for none. */
  readonly totalMs: number;
}

export interface RequestControl {
  readonly signal: AbortSignal;
  readonly progress: () => void;
}

/**
 * Runs a request under a signal of its own, which the caller's signal aborts too. Rejects in time even when
 * the request does not heed its signal.
 */
export async function withStallTimeout<T>(
  clock: Clock,
  { silenceMs, totalMs }: RequestTimeouts,
  request: (control: RequestControl) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  signal?.throwIfAborted();
  const startMs = clock.ticksMs();
  let lastProgressMs = startMs;
  const controller = new AbortController();
  const { promise, resolve, reject } = deferred<T>();
  const fail = (reason: unknown) => {
    reject(reason);
    controller.abort(reason);
  };
  const stop = () => fail(signal?.reason);
  const progress = () => {
    lastProgressMs = clock.ticksMs();
  };
  const deadline = {
    dueMs: () => Math.min(lastProgressMs + silenceMs, startMs + totalMs),
    expire: () => {
      const text = `no answer within ${Math.round(clock.ticksMs() - startMs)} ms`;
      fail(new RemoteFailure("Timeout", NO_RESPONSE, text));
    },
  };
  signal?.addEventListener("abort", stop);
  const cancelDeadline = setDeadline(clock, deadline);
  try {
    request({ signal: controller.signal, progress }).then(resolve, reject);
    return await promise;
  } finally {
    cancelDeadline();
    signal?.removeEventListener("abort", stop);
  }
}
