/**
 * Translates the requests of Loki 3 frontends with `frontend.encoding: protobuf` to the HTTP API, and
 * its responses back. Most fields have the same name as in JSON.
 */

import { DIRECTIONS } from "../../cluster/rpc/logproto.ts";
import type { TYPED_REQUEST, TYPED_RESPONSE } from "../../cluster/rpc/query-range.ts";
import { fromBase64 } from "../../lib/bytes/binary-text.ts";
import type { MessageInit, MessageOf } from "../../lib/bytes/proto-message.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import type { Labels } from "../../model/labels.ts";
import type { ResultEntry } from "../../model/result.ts";
import { resultSeries, streamLabels } from "../../model/result.ts";
import { msToNs } from "../../model/time.ts";
import { GENERATION_HEADER } from "./cache-generation.ts";
import {
  type HttpRequestMessage,
  type HttpResponseMessage,
  headerMessages,
} from "./http-messages.ts";
import { parseQuerierResponse, type QuerierJsonResponse } from "./parse-response.ts";
import { API, ENCODING_FLAGS, type Params, queryString } from "./querier-api.ts";

/** The field that is set determines the endpoint. */
type ProtobufRequest = MessageOf<typeof TYPED_REQUEST>;
type ProtobufResponse = MessageInit<typeof TYPED_RESPONSE>;
type Headers = readonly { readonly name: string; readonly values: readonly string[] }[];

const SUCCESS = { status: "success", version: 1 };

/**
 * Converts a protobuf request to its HTTP equivalent. Returns undefined for an unknown request
 * type.
 */
export function toHttpRequest(message: ProtobufRequest): HttpRequestMessage | undefined {
  const [path, params = {}] =
    queryEndpoint(message) ?? indexEndpoint(message) ?? detectionEndpoint(message) ?? [];
  if (path === undefined) return undefined;
  // Protobuf cannot tell an absent number from 0.
  const presentParams = Object.fromEntries(
    Object.entries(params).filter(([, value]) => value !== 0),
  );
  // Always request categorized labels, because a protobuf response lists metadata and parsed labels
  // separately.
  const headers = headerMessages({ ...message.metadata, [ENCODING_FLAGS]: "categorize-labels" });
  const url = `${API}/${path}?${queryString(presentParams)}`;
  return { method: "GET", url, headers, body: new Uint8Array() };
}

type Endpoint = readonly [path: string, params: Params] | undefined;

function queryEndpoint({ streams, instant }: ProtobufRequest): Endpoint {
  const request = streams ?? instant;
  if (request === undefined) return undefined;
  const { query, limit, shards } = request;
  const direction = request.direction === DIRECTIONS.forward ? "FORWARD" : "BACKWARD";
  const params = { query, shards, direction, limit };
  if (streams === undefined) return ["query", { ...params, time: instant?.timeTs }];
  const { startTs: start, endTs: end, step, interval } = streams;
  return ["query_range", { ...params, start, end, step: step / 1000, interval: interval / 1000 }];
}

function indexEndpoint({
  series,
  labels,
  stats,
  volume,
  shardsRequest,
}: ProtobufRequest): Endpoint {
  if (series) {
    const { match, shards, startTs: start, endTs: end } = series;
    return ["series", { "match[]": match, shards, start, end }];
  }
  if (labels) {
    // `values` is a flag: it requests the values of the label `name` instead of the label names.
    const { values, name, query, start, end } = labels;
    return [values ? `label/${encodeURIComponent(name)}/values` : "labels", { query, start, end }];
  }
  const request = stats ?? shardsRequest ?? volume;
  if (request === undefined) return undefined;
  const range = { start: msToNs(request.from), end: msToNs(request.through) };
  if (stats) return ["index/stats", { ...range, query: stats.matchers }];
  if (shardsRequest) {
    const { query, targetBytesPerShard } = shardsRequest;
    return ["index/shards", { ...range, query, targetBytesPerShard }];
  }
  const { matchers: query, aggregateBy, limit } = volume!;
  const targetLabels = volume!.targetLabels.join(",") || undefined;
  return ["index/volume", { ...range, query, limit, aggregateBy, targetLabels }];
}

function detectionEndpoint(message: ProtobufRequest): Endpoint {
  const { detectedLabels, detectedFields, patternsRequest } = message;
  const request = detectedLabels ?? detectedFields ?? patternsRequest;
  if (request === undefined) return undefined;
  const params = { query: request.query, start: request.start, end: request.end };
  if (patternsRequest) return ["patterns", { ...params, step: patternsRequest.step / 1000 }];
  if (detectedFields === undefined) return ["detected_labels", params];
  const { values, name, limit, lineLimit } = detectedFields;
  const path = values ? `detected_field/${encodeURIComponent(name)}/values` : "detected_fields";
  return [path, { ...params, limit, line_limit: lineLimit }];
}

/** Converts an HTTP response to the protobuf response type that matches the request. */
export function toProtobufResponse(
  message: ProtobufRequest,
  http: HttpResponseMessage,
): ProtobufResponse {
  const text = fromUtf8(http.body);
  if (http.code >= 400) return { status: { code: http.code, message: text.replace(/\n$/, "") } };
  const headers = http.headers
    .filter(({ key }) => key === GENERATION_HEADER)
    .map(({ key: name, values }) => ({ name, values }));
  return { status: {}, ...responseBody(message, text, headers) };
}

function responseBody(message: ProtobufRequest, text: string, headers: Headers): ProtobufResponse {
  if (message.shardsRequest) return { shardsResponse: { response: parseShards(text), headers } };
  const json = JSON.parse(text);
  if (message.stats) return { stats: { response: json, headers } };
  if (message.volume) return { volume: { response: json, headers } };
  if (message.labels) return { labels: { ...SUCCESS, data: json.data ?? [], headers } };
  if (message.series) {
    const data = json.data?.map((labels: object) => ({ labels }));
    return { series: { ...SUCCESS, data, headers } };
  }
  if (message.detectedFields) {
    for (const field of json.fields ?? []) field.parsers ??= [];
    return { detectedFields: { response: json, headers } };
  }
  if (message.detectedLabels) {
    for (const label of json.detectedLabels) label.sketch = fromBase64(label.sketch);
    return { detectedLabels: { response: json, headers } };
  }
  if (!message.patternsRequest) return queryResponse(message, json, headers);
  const sample = ([seconds, value]: [number, number]) => ({ timestamp: seconds * 1000, value });
  for (const pattern of json.data) pattern.samples = pattern.samples.map(sample);
  return { patterns: { response: { series: json.data }, headers } };
}

function queryResponse(
  message: ProtobufRequest,
  json: QuerierJsonResponse,
  headers: Headers,
): ProtobufResponse {
  const { result, warnings } = parseQuerierResponse(json, message.instant?.timeTs);
  const { resultType, stats: statistics } = json.data;
  const baseFields = { status: "success", headers, warnings };
  if (result.kind !== "streams") {
    const series = resultSeries(result).map(({ labels, times, values }) => ({
      labels: labels.map(([name, value]) => ({ name: utf8(name), value: utf8(value) })),
      samples: times.map((timestampMs, index) => ({ timestampMs, value: values[index]! })),
    }));
    return {
      prom: { response: { ...baseFields, data: { resultType, result: series } }, statistics },
    };
  }
  const { direction, limit } = (message.streams ?? message.instant)!;
  const sign = direction === DIRECTIONS.forward ? 1 : -1;
  const isCategorized = message.metadata[ENCODING_FLAGS]?.includes("categorize-labels");
  const groups = Map.groupBy(result.streams, ({ labels, entries }) =>
    printLabels(isCategorized ? streamLabels(labels, entries[0]!) : labels),
  );
  const streams = Array.from(groups, ([labels, parts]) => {
    const entries = parts.flatMap((part) => part.entries.map(entryMessage));
    return { labels, entries: entries.sort((a, b) => sign * Number(a.timestamp - b.timestamp)) };
  });
  const data = { resultType, result: streams };
  return { streams: { ...baseFields, data, direction, limit, statistics } };
}

export function entryMessage({ time, line, metadata = [], parsed = [] }: ResultEntry) {
  const pairs = (labels: Labels) => labels.map(([name, value]) => ({ name, value }));
  return { timestamp: time, line, structuredMetadata: pairs(metadata), parsed: pairs(parsed) };
}

/**
 * Parses a shards response, reading the 64-bit fingerprint bounds as bigints to avoid losing
 * precision.
 */
function parseShards(text: string) {
  // Quote the numbers of the `min` and `max` fields, so that JSON.parse does not round them.
  const quoted = text.replaceAll(/("m(?:in|ax)":)(\d+)/g, '$1"$2"');
  return JSON.parse(quoted, (_, value) => (typeof value === "string" ? BigInt(value) : value));
}
