/**
 * Lets a query frontend serve live tails. A tail never ends, so it cannot go through the query
 * queue. The frontend instead opens a WebSocket to the querier at `frontend.tail_proxy_url`.
 */

import { AsyncQueue } from "../../../core/lib/concurrency/async-queue.ts";
import { printLabelPolicy } from "../../../core/lib/labels/label-policy.ts";
import { Unavailable } from "../../../core/model/errors.ts";
import {
  type LabelPolicy,
  POLICY_HEADER,
  RESTRICTED_QUERY_PARAMETER,
} from "../../../core/model/label-policy.ts";
import { ABNORMAL_CLOSURE } from "../../../core/ports/http-server.ts";
import type { QueryService } from "../../../core/ports/query-service.ts";
import type { TailBatch, TailEntry } from "../../../core/ports/tail.ts";
import { parseResponseLabels } from "../../../core/query/frontend/parse-response.ts";
import { TailInterrupted } from "../../../core/server/http/tail-session.ts";
import { openWebSocket } from "../../platform/network.ts";

/** A WebSocket cannot be paused, so a proxied tail whose client is this far behind is closed. */
export const MAX_TAIL_BACKLOG_BYTES = 8 << 20;
export const TAIL_TOO_SLOW = "tail: the client reads too slowly; narrow the query";

type LabelObject = Readonly<Record<string, string>>;

/** One JSON message of Loki's tail WebSocket protocol. */
interface Frame {
  readonly streams?: readonly {
    readonly stream: LabelObject;
    readonly values: readonly (readonly [ns: string, line: string, categories?: LabelCategories])[];
  }[];
  readonly dropped_entries?: readonly {
    readonly labels: LabelObject;
    /** Unix nanoseconds. */
    readonly timestamp: string;
  }[];
  /** The number of dropped entries that `dropped_entries` does not list. */
  readonly dropped_more?: number;
}

interface LabelCategories {
  readonly structuredMetadata?: LabelObject;
  readonly parsed?: LabelObject;
}

/**
 * Returns a tail function that yields the querier's entries until its signal aborts. A policy
 * restricts the tail to the streams that the user may see.
 */
export function createTailProxy(
  querierUrl: string,
  authHeaders: () => Record<string, string>,
  policy?: LabelPolicy,
): QueryService["tail"] {
  return async function* (tenant, { query, start, limit, delayMs, acceptsIncomplete }, signal) {
    const params = new URLSearchParams({ start: `${start}`, limit: `${limit}` });
    params.set(policy ? RESTRICTED_QUERY_PARAMETER : "query", query);
    params.set("strict", `${!acceptsIncomplete}`);
    if (delayMs > 0) params.set("delay_for", `${Math.round(delayMs / 1000)}`);
    const url = `${querierUrl.replace(/^http/, "ws").replace(/\/$/, "")}/loki/api/v1/tail?${params}`;
    const headers = {
      ...authHeaders(),
      ...(policy && { [POLICY_HEADER]: printLabelPolicy(policy) }),
      "X-Scope-OrgID": tenant,
      "X-Loki-Response-Encoding-Flags": "categorize-labels",
    };
    const socket = await openWebSocket(url, { headers });
    const frames = new AsyncQueue<string>();
    let backlogBytes = 0;
    let failure: Error | undefined;
    let wasOpen = false;
    socket.onopen = () => {
      wasOpen = true;
    };
    socket.onmessage = ({ data }) => {
      if (backlogBytes > MAX_TAIL_BACKLOG_BYTES) failure ??= new Unavailable(TAIL_TOO_SLOW);
      if (failure !== undefined) return socket.close();
      const text = String(data);
      backlogBytes += text.length;
      frames.put(text);
    };
    socket.onclose = ({ code, reason }) => {
      const message =
        reason === "" ? `the querier closed the connection with code ${code}` : reason;
      const Failure = wasOpen && code === ABNORMAL_CLOSURE ? TailInterrupted : Unavailable;
      if (!signal.aborted) failure ??= new Failure(`tail: ${message}`);
      frames.end();
    };
    const stop = () => socket.close();
    signal.addEventListener("abort", stop, { once: true });
    if (signal.aborted) stop();
    try {
      for await (const text of frames) {
        backlogBytes -= text.length;
        yield decodeFrame(JSON.parse(text) as Frame);
      }
      if (failure !== undefined) throw failure;
    } finally {
      signal.removeEventListener("abort", stop);
      socket.close();
    }
  };
}

function decodeFrame(frame: Frame): TailBatch {
  const {
    streams = [],
    dropped_entries: dropped = [],
    dropped_more: unlistedDropCount = 0,
  } = frame;
  const entries = streams.flatMap(({ stream, values }) =>
    values.map(([ns, line, categories = {}]): TailEntry => {
      const { structuredMetadata = {}, parsed = {} } = categories;
      const labels = parseResponseLabels({ ...stream, ...structuredMetadata, ...parsed });
      const metadata = parseResponseLabels(structuredMetadata);
      const parsedLabels = parseResponseLabels(parsed);
      return { time: BigInt(ns), line, labels, metadata, parsed: parsedLabels };
    }),
  );
  if (dropped.length === 0 && unlistedDropCount === 0) return { entries };
  return {
    entries,
    dropped: dropped.map(({ labels, timestamp }) => {
      return { labels: parseResponseLabels(labels), time: BigInt(timestamp) };
    }),
    unlistedDropCount,
  };
}
