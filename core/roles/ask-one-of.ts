/** Asks one of several peers that know the same: the next one too when there is no answer soon, or none at all. */
import { BadRequest, Unavailable } from "../model/errors.ts";
import type { Clock } from "../ports/clock.ts";

export interface AskOneOf {
  readonly clock: Clock;
  /** So long one is asked alone. */
  readonly patienceMs: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * The first answer in the order given, where the others stay idle. Throws what the user did wrong at once, and else the
 * last failure when all have failed.
 */
export async function askOneOf<P, T>(
  peers: readonly P[],
  question: (peer: P, signal: AbortSignal) => Promise<T>,
  { clock, patienceMs, signal }: AskOneOf,
): Promise<T> {
  signal?.throwIfAborted();
  const over = new AbortController();
  const ending = signal === undefined ? over.signal : AbortSignal.any([signal, over.signal]);
  let [resolve, reject] = [(_: T) => {}, (_: unknown) => {}];
  const first = new Promise<T>((done, failed) => {
    [resolve, reject] = [done, failed];
  });
  signal?.addEventListener("abort", () => reject(signal.reason), { signal: over.signal });
  let [asking, next] = [0, 0];
  const askNext = async (): Promise<void> => {
    const peer = peers[next++]!;
    asking++;
    const failed = new AbortController();
    const answer = question(peer, ending).then(resolve, (error: unknown) => {
      asking--;
      if (error instanceof BadRequest || (asking === 0 && next === peers.length)) reject(error);
      failed.abort();
    });
    await Promise.race([
      answer,
      clock.sleep(patienceMs, AbortSignal.any([failed.signal, over.signal])),
    ]);
  };
  try {
    if (peers.length === 0) throw new Unavailable("no peer is available");
    void (async () => {
      while (next < peers.length && !over.signal.aborted) await askNext();
    })();
    return await first;
  } finally {
    over.abort(new Unavailable("another has answered"));
  }
}
