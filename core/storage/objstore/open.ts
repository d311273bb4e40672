/**
 * Builds an object store client. A provider such as S3 or Azure supplies only a driver, which makes
 * single requests; the client adds retries, timeouts and integrity checks.
 */

import type { Fetch } from "../../lib/net/transport.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import { type Logger, NOOP_LOGGER } from "../../ports/logger.ts";
import type { StoreDriver } from "./driver.ts";
import { RemoteStore } from "./remote-store.ts";
import { type ObserveRequest, Retrier } from "./retry.ts";

/** The default limit of concurrent requests. */
export const DEFAULT_MAX_REQUESTS = 128;

/** Settings common to all providers. */
export interface RemoteSettings {
  /** The buckets across which keys are sharded. There is at least one. */
  readonly buckets: readonly string[];
  /** Replaces the colons in chunk names. */
  readonly chunkDelimiter?: string | undefined;
  readonly http: {
    /** The timeout for a whole request, or Infinity for none. */
    readonly timeoutMs: number;
    /** A request is aborted if the server sends nothing for this long. */
    readonly stallTimeoutMs: number;
  };
  readonly backoff: {
    readonly minMs: number;
    readonly maxMs: number;
    readonly maxAttempts: number;
  };
}

export interface RemoteStoreDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly observe?: ObserveRequest;
  readonly maxConcurrentRequests?: number;
  /** Overrides `backoff.maxAttempts` of the settings. */
  readonly maxAttempts?: number;
  /** Defaults to the global `fetch`. */
  readonly fetch?: Fetch;
  /** Logs features that the service turns out not to support. */
  readonly logger?: Logger;
}

export function openRemote(
  driver: StoreDriver,
  settings: RemoteSettings,
  deps: RemoteStoreDeps,
): RemoteStore {
  const { http, backoff, buckets } = settings;
  const policy = {
    maxConcurrentRequests: deps.maxConcurrentRequests ?? DEFAULT_MAX_REQUESTS,
    minDelayMs: backoff.minMs,
    maxDelayMs: backoff.maxMs,
    maxAttempts: deps.maxAttempts ?? backoff.maxAttempts,
    timeouts: { stallTimeoutMs: http.stallTimeoutMs, totalMs: http.timeoutMs },
  };
  return new RemoteStore({
    driver,
    retrier: new Retrier({ ...deps, policy }),
    buckets,
    chunkDelimiter: settings.chunkDelimiter,
    clock: deps.clock,
    random: deps.random,
    logger: deps.logger ?? NOOP_LOGGER,
  });
}
