/**
 * Lets a lokits querier work behind a Loki query frontend. For a few endpoints, Loki's frontend
 * expects an internal response format rather than that of the public HTTP API, so those responses
 * are converted.
 */
import { printLabels } from "../../lib/labels/labels.ts";
import type { QueryResult } from "../../model/result.ts";
import type { Fetch } from "./http-messages.ts";
import { encodeSketch } from "./hyperloglog.ts";
import { parseQuerierResponse } from "./parse-response.ts";
import { API, LOKITS_FRONTEND_HEADER } from "./querier-api.ts";

interface DetectedLabels {
  readonly detectedLabels?: readonly { readonly label: string; readonly cardinality: number }[];
}

/** Wraps a querier's HTTP handler. Requests from lokits frontends pass through unchanged. */
export function adaptForLokiFrontends(fetch: Fetch): Fetch {
  return async (request) => {
    if (request.headers.has(LOKITS_FRONTEND_HEADER)) return await fetch(request);
    switch (new URL(request.url).pathname) {
      case `${API}/index/volume`:
      case `${API}/index/volume_range`:
        return await handleVolume(fetch, request);
      case `${API}/detected_labels`:
        return await handleDetectedLabels(fetch, request);
      case `${API}/query`:
        return await scalarInSeconds(await fetch(request));
      case `${API}/patterns`: {
        // A 404 means that pattern detection is disabled. Report that as an empty result.
        const response = await fetch(request);
        return response.status === 404 ? jsonResponse({ status: "success", data: [] }) : response;
      }
      default:
        return await fetch(request);
    }
  };
}

/** Matches the start of a scalar response. The second group is its time in milliseconds. */
const SCALAR = /^(\{"status":"success","data":\{"resultType":"scalar","result":\[)(\d+)/;

/** Loki's frontend expects a scalar's time in seconds, and converts it to milliseconds itself. */
async function scalarInSeconds(response: Response): Promise<Response> {
  const text = (await response.text()).replace(SCALAR, (_, start, ms) => `${start}${ms / 1000}`);
  return new Response(text, { status: response.status, headers: response.headers });
}

/**
 * Returns the volume totals of the whole range. `step` is ignored, because Loki's frontend requests
 * each step separately.
 */
async function handleVolume(fetch: Fetch, request: Request): Promise<Response> {
  const url = new URL(request.url);
  url.pathname = `${API}/index/volume`;
  url.searchParams.delete("step");
  const response = await fetch(new Request(url, request));
  if (!response.ok) return response;
  const found = namedVolumes(
    parseQuerierResponse(await response.json()).result,
    url.searchParams.get("aggregateBy"),
  );
  return jsonResponse({ volumes: found, limit: Number(url.searchParams.get("limit") ?? 100) });
}

/**
 * Converts a volume result to the `{ name, volume }` list that Loki's components exchange. A name
 * is a label name or a printed label set, depending on `aggregateBy`.
 */
export function namedVolumes(result: QueryResult, aggregateBy: string | null) {
  return (result.kind === "vector" ? result.samples : []).map(({ labels, value: volume }) => ({
    name: aggregateBy === "labels" ? labels[0]![0] : printLabels(labels),
    volume,
  }));
}

/**
 * Adds a HyperLogLog sketch of each label's values, so that the frontend can merge cardinalities
 * across responses.
 */
async function handleDetectedLabels(fetch: Fetch, request: Request): Promise<Response> {
  const response = await fetch(request);
  if (!response.ok) return response;
  const { detectedLabels: found = [] } = (await response.json()) as DetectedLabels;
  const sketched = found.map(async ({ label, cardinality }) => {
    const url = new URL(request.url);
    url.pathname = `${API}/label/${encodeURIComponent(label)}/values`;
    const values = await fetch(new Request(url, request));
    const { data = [] } = values.ok ? ((await values.json()) as { data?: string[] }) : {};
    return { label, cardinality, sketch: encodeSketch(data) };
  });
  return jsonResponse({ detectedLabels: await Promise.all(sketched) });
}

function jsonResponse(value: unknown): Response {
  const headers = { "Content-Type": "application/json; charset=UTF-8" };
  return new Response(JSON.stringify(value), { headers });
}
