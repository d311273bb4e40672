/** Ends a request whose server has gone silent, or that lasts longer than it may. */
import { deferred } from "../../lib/concurrency/deferred.ts";
import type { Clock } from "../../ports/clock.ts";
import { setDeadline } from "./deadline.ts";
import { NO_ANSWER, RemoteFailure } from "./failure.ts";

export interface Patience {
  /** How long a server may send nothing. */
  readonly silenceMs: number;
  /** How long the whole may last; infinite for no limit. */
  readonly totalMs: number;
}

export interface Watched {
  readonly signal: AbortSignal;
  readonly progress: () => void;
}

/**
 * Runs a request under a signal of its own, which the caller's signal aborts too. Rejects in time even when
 * the request does not heed its signal.
 */
export async function watch<T>(
  clock: Clock,
  { silenceMs, totalMs }: Patience,
  request: (watched: Watched) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  signal?.throwIfAborted();
  const startMs = clock.ticksMs();
  let heardMs = startMs;
  const controller = new AbortController();
  const { promise, resolve, reject } = deferred<T>();
  const fail = (reason: unknown) => {
    reject(reason);
    controller.abort(reason);
  };
  const stop = () => fail(signal?.reason);
  const progress = () => {
    heardMs = clock.ticksMs();
  };
  const deadline = {
    dueMs: () => Math.min(heardMs + silenceMs, startMs + totalMs),
    expire: () => {
      const text = `no answer within ${Math.round(clock.ticksMs() - startMs)} ms`;
      fail(new RemoteFailure("Timeout", NO_ANSWER, text));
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
