/** Puts a store together from its settings and an adapter's wire. */

import type { Fetch } from "../../lib/net/transport.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { Digests } from "../../ports/digests.ts";
import { type Journal, NOOP_LOGGER } from "../../ports/logger.ts";
import { Caller, type ObserveRequest } from "./caller.ts";
import { RemoteStore } from "./remote-store.ts";
import type { Wire } from "./wire.ts";

/** Requests on the way at once, unless the world says otherwise. */
export const REQUESTS_MAX = 128;

/** What the settings of every such store say. */
export interface RemoteSettings {
  /** One at least. */
  readonly buckets: readonly string[];
  /** What replaces the colons in the names of chunks. */
  readonly chunkDelimiter?: string | undefined;
  readonly http: {
    /** For a whole request; infinite for no limit. */
    readonly timeoutMs: number;
    /** How long the server may send nothing. */
    readonly silenceMs: number;
  };
  readonly backoff: { readonly minMs: number; readonly maxMs: number; readonly triesMax: number };
}

export interface RemoteWorld {
  readonly clock: Clock;
  readonly random: Random;
  /** Told of every request. */
  readonly observe?: ObserveRequest;
  readonly requestsMax?: number;
  /** Overrides the settings. */
  readonly triesMax?: number;
  /** The runtime's own when left out. */
  readonly fetch?: Fetch;
  /** Native ones, where the runtime has them. */
  readonly digests?: Digests;
  /** Told what the service turns out not to take. */
  readonly journal?: Journal;
}

export function openRemote(wire: Wire, settings: RemoteSettings, world: RemoteWorld): RemoteStore {
  const { http, backoff, buckets } = settings;
  const policy = {
    requestsMax: world.requestsMax ?? REQUESTS_MAX,
    delayMinMs: backoff.minMs,
    delayMaxMs: backoff.maxMs,
    triesMax: world.triesMax ?? backoff.triesMax,
    patience: { silenceMs: http.silenceMs, totalMs: http.timeoutMs },
  };
  return new RemoteStore({
    wire,
    caller: new Caller({ ...world, policy }),
    buckets,
    digests: world.digests,
    chunkDelimiter: settings.chunkDelimiter,
    clock: world.clock,
    random: world.random,
    journal: world.journal ?? NOOP_LOGGER,
  });
}
