/** Whoever answers queries for a frontend: it gives a request away and gets an HTTP answer. */

import { LimitExceeded, Unavailable } from "../model/errors.ts";
import { HTTP_REQUEST } from "../rpc/httpgrpc.ts";
import {
  type Fetch,
  type HttpRequestDraft,
  type HttpResponseMessage,
  messageOfResponse,
  requestOf,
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

/** The querier of this process: nothing waits and nothing is sent. */
export function ownQuerier(fetch: Fetch): Queriers {
  return {
    ask: async (_, request, signal) => {
      const message = HTTP_REQUEST.decode(HTTP_REQUEST.encode(request));
      return await messageOfResponse(await fetch(requestOf(message, signal)));
    },
  };
}

/** Queriers behind a URL, `http://querier:3100`: whoever stands there shares out the requests. */
export function httpQueriers(
  base: string,
  credentials = (): Record<string, string> => ({}),
  send: (url: string, init: RequestInit) => Promise<Response> = fetch,
): Queriers {
  return {
    ask: async (_, { method = "GET", url = "", headers = [], body }, signal) => {
      const sent = headers.flatMap(({ key = "", values = [] } = {}) =>
        values.map((value): [string, string] => [key, value]),
      );
      sent.push(...Object.entries(credentials()));
      const hasBody = body !== undefined && body.length > 0;
      const request = {
        ...{ method, headers: sent, signal },
        ...(hasBody && { body: body as Uint8Array<ArrayBuffer> }),
      };
      try {
        return await messageOfResponse(await send(base.replace(/\/$/, "") + url, request));
      } catch (cause) {
        signal.throwIfAborted();
        throw new Unavailable("no querier answers at frontend.downstream_url", { cause });
      }
    },
  };
}
