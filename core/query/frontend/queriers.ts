/** Whoever answers queries for a frontend: it gives a request away and gets an HTTP answer. */

import { LimitExceeded, Unavailable } from "../../model/errors.ts";
import {
  type HttpRequestDraft,
  type HttpResponseMessage,
  headerPairs,
  messageOfResponse,
} from "./http-messages.ts";

export interface Queriers {
  /**
   * `tenant` may be several, joined by `|`. Throws LimitExceeded when the tenant has too many queries waiting, and
   * Unavailable when nobody can be asked. What queriers answer, errors too, is an answer.
   */
  ask(tenant: string, request: HttpRequestDraft, signal: AbortSignal): Promise<HttpResponseMessage>;
}

/** In Loki's words; `limit` is the setting that says how many may wait. */
export function queueIsFull(limit: string): LimitExceeded {
  const manner = { status: 429, atFrontend: true, retryAfter: 1 };
  return new LimitExceeded(limit, "too many outstanding requests", manner);
}

export const ACTOR_HEADER = "X-Loki-Actor-Path";
/** Loki's schedulers take no more by default. */
const LEVELS_MAX = 3;

/** Where in its tenant's queue a request waits: `users|joe`. */
export function queuePathOf({ headers = [] }: HttpRequestDraft): string[] {
  const actor = headers.find((header) => header?.key === ACTOR_HEADER)?.values?.[0];
  return actor?.split("|", LEVELS_MAX) ?? [];
}

/** Queriers behind a load balancer, such as `http://querier:3100`. A frontend sends only GETs. */
export function httpQueriers(
  base: string,
  credentials: () => Record<string, string>,
  send: (url: string, init: RequestInit) => Promise<Response>,
): Queriers {
  return {
    ask: async (_, request, signal) => {
      const url = base.replace(/\/$/, "") + request.url;
      const headers = [...headerPairs(request.headers), ...Object.entries(credentials())];
      try {
        return await messageOfResponse(await send(url, { headers, signal }));
      } catch (cause) {
        signal.throwIfAborted();
        throw new Unavailable("no querier answers at frontend.downstream_url", { cause });
      }
    },
  };
}
