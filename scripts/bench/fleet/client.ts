/** Sends and times the benchmark's requests. */
import { post } from "../load.ts";
import type { PushBody } from "./pushes.ts";
import type { Query } from "./queries.ts";
import { digestResponse, type QueryMeasurement } from "./report.ts";
import type { Server } from "./subjects.ts";

/** The body is left undecoded, because decoding would delay concurrent measurements. */
export interface TimedResponse {
  readonly query: Query;
  readonly ms: number;
  readonly status: number;
  readonly body: ArrayBuffer;
}

export async function sendQuery(
  server: Pick<Server, "queryUrl">,
  query: Query,
  headers: Record<string, string> = {},
): Promise<TimedResponse> {
  const startMs = performance.now();
  const response = await fetch(server.queryUrl(query), {
    headers: { ...headers, "Accept-Encoding": "identity" },
  });
  const body = await response.arrayBuffer();
  return { query, ms: performance.now() - startMs, status: response.status, body };
}

/** Reduces a response to its error or, if it can be compared between servers, to its digest. */
export function inspectResponse(
  server: Pick<Server, "language">,
  { query, ms, status, body }: TimedResponse,
  { isComparable = server.language === "LogQL" } = {},
): QueryMeasurement {
  const text = new TextDecoder().decode(body);
  if (status !== 200) return { query, ms, error: `${status} ${text.slice(0, 200)}` };
  return isComparable ? { query, ms, digest: digestResponse(text) } : { query, ms };
}

/** Sends the bodies in order, as fast as the server takes them. */
export async function pushAll(
  server: Server,
  bodies: Iterable<PushBody>,
  senders = 2,
): Promise<void> {
  const shared = bodies[Symbol.iterator]();
  const send = async () => {
    for (let next = shared.next(); !next.done; next = shared.next())
      await post(server.pushUrl, next.value);
  };
  await Promise.all(Array.from({ length: senders }, send));
}

/** Returns the milliseconds of a request, and throws if it fails. */
export async function timeRequest(url: string, method = "GET"): Promise<number> {
  const startMs = performance.now();
  const response = await fetch(url, { method });
  if (!response.ok) throw new Error(`${url}: ${response.status} ${await response.text()}`);
  await response.arrayBuffer();
  return performance.now() - startMs;
}
