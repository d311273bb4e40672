/** The requests that scenarios send to a server. */
import assert from "node:assert/strict";

export interface PushStream {
  readonly stream: object;
  readonly values: readonly (readonly (string | object)[])[];
}

/** A stream of a log query, or a series of a range or an instant query. */
export interface ResultRow {
  readonly stream: Readonly<Record<string, string>>;
  readonly values: readonly (readonly [time: string, text: string])[];
  readonly value: readonly [time: number, text: string];
}

export function push(url: string, streams: readonly PushStream[]): Promise<Response> {
  return fetch(`${url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ streams }),
  });
}

/** Requests an endpoint of the query API, such as "query_range". */
export function requestApi(url: string, endpoint: string, parameters: Record<string, string>) {
  // Bun would give up after five minutes, before the server's own timeout.
  const options = { timeout: false } as RequestInit;
  return fetch(`${url}/loki/api/v1/${endpoint}?${new URLSearchParams(parameters)}`, options);
}

/** Returns the body of a response, which must be a success. */
export async function expectOk(request: Promise<Response>): Promise<string> {
  const response = await request;
  const text = await response.text();
  if (!response.ok) assert.fail(`${response.url} got ${response.status}: ${text.slice(0, 500)}`);
  return text;
}

export async function runQuery(
  url: string,
  endpoint: "query" | "query_range",
  parameters: Record<string, string>,
): Promise<ResultRow[]> {
  return JSON.parse(await expectOk(requestApi(url, endpoint, parameters))).data.result;
}

/** Returns the value of a metric that has no labels. */
export async function readGauge(url: string, name: string): Promise<number> {
  const metrics = await (await fetch(`${url}/metrics`)).text();
  return Number(new RegExp(`^${name} (\\S+)`, "m").exec(metrics)?.[1]);
}

/** Returns the bytes that each holder of the memory budget has reserved. */
export async function readHolders(
  url: string,
  signal: AbortSignal,
): Promise<[holder: string, bytes: number][]> {
  const metrics = await expectOk(fetch(`${url}/metrics`, { signal }));
  const samples = metrics.matchAll(/^lokits_memory_used_bytes\{holder="(\w+)"\} (\S+)/gm);
  return Array.from(samples, ([, holder, bytes]) => [holder!, Number(bytes)]);
}
