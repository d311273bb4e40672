/**
 * Sends requests until one succeeds: so many at once, each prefix at its pace, again after a pause that
 * doubles with jitter when another try may help. What cannot be helped becomes Unavailable.
 */

import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import { cureOf, DAMAGED, NO_ANSWER, NO_CREDENTIALS, RemoteFailure } from "./failure.ts";
import { Pace } from "./pace.ts";
import { Presence } from "./presence.ts";
import { type Patience, watch } from "./watch.ts";
import type { Attempt, ObjectPlace } from "./wire.ts";

export interface CallPolicy {
  readonly requestsMax: number;
  readonly delayMinMs: number;
  readonly delayMaxMs: number;
  /** Tries of one request, SlowDowns apart. */
  readonly triesMax: number;
  readonly patience: Patience;
}

/** A server that says SlowDown this often to one request has no room for it. */
const SLOW_TRIES_MAX = 40;

/** Slowest upload that still counts as one: what a request may last longer by its body. */
const UPLOAD_BYTES_PER_MS = 256;

export type Operation = "get" | "put" | "delete" | "list";

/** Told of every request: its operation, the status of the answer (NO_ANSWER for none), how long it took. */
export type ObserveRequest = (operation: Operation, status: number, ms: number) => void;

export interface CallerOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly policy: CallPolicy;
  readonly observe?: ObserveRequest;
}

export interface CallHow {
  readonly signal?: AbortSignal | undefined;
  /** Bytes of the request's body. */
  readonly size?: number;
  /** Do not wait for a service that is away. Throws Away then. */
  readonly impatient?: boolean | undefined;
}

export class Caller {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #policy: CallPolicy;
  readonly #observe: ObserveRequest;
  readonly #semaphore: Semaphore;
  readonly #presence: Presence;
  readonly pace: Pace;

  constructor({ clock, random, policy, observe }: CallerOptions) {
    this.#clock = clock;
    this.#random = random;
    this.#policy = policy;
    this.#observe = observe ?? (() => {});
    this.#semaphore = new Semaphore(policy.requestsMax);
    this.#presence = new Presence(clock);
    this.pace = new Pace(clock);
  }

  /** Throws an RemoteFailure that no try can help, for the caller to read; `explain` makes it an error for others. */
  async call<T>(
    operation: Operation,
    place: ObjectPlace,
    request: (attempt: Attempt) => Promise<T>,
    how: CallHow = {},
  ): Promise<T> {
    if (!how.impatient) return await this.#call(operation, place, request, how);
    const call = (signal: AbortSignal) => this.#call(operation, place, request, { ...how, signal });
    return await this.#presence.impatiently(call, how.signal);
  }

  /** The pause after so many tries. */
  pause(tries: number, signal?: AbortSignal): Promise<void> {
    return this.#clock.sleep(this.#delayMs(tries), signal);
  }

  async #call<T>(
    operation: Operation,
    place: ObjectPlace,
    request: (attempt: Attempt) => Promise<T>,
    { signal, size = 0, impatient = false }: CallHow,
  ): Promise<T> {
    const prefix = prefixOf(place);
    let failures = 0;
    let slowdowns = 0;
    for (;;) {
      await this.pace.turn(prefix, signal);
      signal?.throwIfAborted();
      try {
        const number = failures + slowdowns + 1;
        const attempt = () => this.#try(operation, number, request, size, signal);
        return await this.#semaphore.run(attempt, signal);
      } catch (error) {
        signal?.throwIfAborted();
        if (!(error instanceof RemoteFailure)) throw error;
        const cure = cureOf(error);
        if (cure === "slow") {
          this.pace.slowDown(prefix);
          slowdowns++;
        } else {
          failures++;
          if (impatient && cure === "retry") this.#presence.failed(error.code);
        }
        if (cure === "none" || failures >= this.#policy.triesMax || slowdowns >= SLOW_TRIES_MAX) {
          throw error;
        }
        await this.pause(failures + slowdowns, signal);
      }
    }
  }

  /** One try, whatever comes of it. */
  once<T>(operation: Operation, request: (attempt: Attempt) => Promise<T>): Promise<T> {
    return this.#semaphore.run(() => this.#try(operation, 1, request, 0, undefined));
  }

  async #try<T>(
    operation: Operation,
    number: number,
    request: (attempt: Attempt) => Promise<T>,
    size: number,
    signal: AbortSignal | undefined,
  ): Promise<T> {
    const { silenceMs, totalMs } = this.#policy.patience;
    const patience = { silenceMs: silenceMs + size / UPLOAD_BYTES_PER_MS, totalMs };
    const startMs = this.#clock.ticksMs();
    const observe = (status: number) =>
      this.#observe(operation, status, this.#clock.ticksMs() - startMs);
    try {
      const attempt = ({ signal, progress }: Pick<Attempt, "signal" | "progress">) => {
        const heard = () => {
          this.#presence.heard();
          progress();
        };
        return request({ number, signal, progress: heard });
      };
      const result = await watch(this.#clock, patience, attempt, signal);
      this.#presence.heard();
      observe(200);
      return result;
    } catch (error) {
      const status = error instanceof RemoteFailure ? error.status : NO_ANSWER;
      if (status !== NO_ANSWER && status < 500) this.#presence.heard();
      observe(status);
      throw error;
    }
  }

  /** Half of it is sure and half is chance, so that those who failed together do not return together. */
  #delayMs(tries: number): number {
    const { delayMinMs, delayMaxMs } = this.#policy;
    const fullMs = Math.min(delayMaxMs, delayMinMs * 2 ** Math.min(tries - 1, 30));
    return fullMs / 2 + this.#random.int(0, Math.floor(fullMs / 2) + 1);
  }
}

/** The error that those above the store see; it names the place and the service's code. */
export function explain(error: unknown, verb: string, { bucket, key }: ObjectPlace): unknown {
  if (!(error instanceof RemoteFailure)) return error;
  const isAnswered = error.status !== NO_ANSWER && error.code !== NO_CREDENTIALS;
  const status = isAnswered ? ` (status ${error.status})` : "";
  const text = `${verb} ${key} in bucket ${bucket}: ${error.message}${status}`;
  return error.code === DAMAGED
    ? new Corrupt(text, { cause: error })
    : new Unavailable(text, { cause: error });
}

/** What S3's limits are for: the bucket and the first name of the key, a tenant or the index. */
function prefixOf({ bucket, key }: ObjectPlace): string {
  const slash = key.indexOf("/");
  return `${bucket}/${slash < 0 ? "" : key.slice(0, slash)}`;
}
