/** The transport through which a frontend sends HTTP requests to queriers. */

import { RULER_TAG } from "../../lib/concurrency/scheduler.ts";
import { LimitExceeded, Unavailable } from "../../model/errors.ts";
import {
  type HttpRequestInit,
  type HttpResponseMessage,
  headerPairs,
  toResponseMessage,
} from "./http-messages.ts";

export interface Queriers {
  /**
   * Sends a request to one querier. `tenant` may list several tenants, separated by `|`. Throws
   * LimitExceeded if the tenant's queue is full, and Unavailable if no querier is reachable. A
   * querier's error response is returned, not thrown.
   */
  sendRequest(
    tenant: string,
    request: HttpRequestInit,
    signal: AbortSignal,
  ): Promise<HttpResponseMessage>;
}

/** Uses Loki's error text. `limit` names the setting for the queue size. */
export function createQueueFullError(limit: string): LimitExceeded {
  const options = { status: 429, atFrontend: true, retryAfter: 1 };
  return new LimitExceeded(limit, "too many outstanding requests", options);
}

/**
 * Identifies the user or application (actor) behind a request, so that actors share their tenant's
 * queue fairly.
 */
export const ACTOR_HEADER = "X-Loki-Actor-Path";
/**
 * The maximum number of levels in an actor path, which matches the default of Loki's schedulers.
 */
const MAX_ACTOR_LEVELS = 3;

/**
 * Returns the request's path in its tenant's queue hierarchy, from a header such as `users|joe`.
 * Rules count as one actor.
 */
export function parseQueuePath({ headers = [] }: HttpRequestInit): string[] {
  const getHeader = (name: string) => headers.find((header) => header?.key === name)?.values?.[0];
  const path = getHeader(ACTOR_HEADER)?.split("|", MAX_ACTOR_LEVELS);
  return path ?? (getHeader("X-Query-Tags")?.includes(RULER_TAG) ? [RULER_TAG] : []);
}

/**
 * Creates a transport to queriers behind a load balancer, with a `base` URL such as
 * `http://querier:3100`. It supports only GET, the only method that a frontend uses.
 */
export function httpQueriers(
  base: string,
  credentials: () => Record<string, string>,
  send: (url: string, init: RequestInit) => Promise<Response>,
): Queriers {
  return {
    sendRequest: async (_, request, signal) => {
      const url = base.replace(/\/$/, "") + request.url;
      const headers = [...headerPairs(request.headers), ...Object.entries(credentials())];
      try {
        return await toResponseMessage(await send(url, { headers, signal }));
      } catch (cause) {
        signal.throwIfAborted();
        throw new Unavailable("no querier responds at frontend.downstream_url", { cause });
      }
    },
  };
}
