/** A querier's answer for a frontend that asked in protobuf. Most fields are called as in JSON. */
import { fromBase64, fromUtf8, utf8 } from "../bytes/text.ts";
import { printLabels } from "../labels/labels.ts";
import type { Labels } from "../model/labels.ts";
import type { QueryResult, StreamsResult } from "../model/result.ts";
import { DIRECTIONS } from "../rpc/logproto.ts";
import type { DraftOf } from "../rpc/message.ts";
import type { TYPED_RESPONSE } from "../rpc/query-range.ts";
import { GENERATION_HEADER } from "./generation.ts";
import type { HttpResponseMessage } from "./http-messages.ts";
import { ENCODING_FLAGS } from "./querier-api.ts";
import { type JsonAnswer, readAnswer, timedAt } from "./read-answer.ts";
import type { TypedRequest } from "./typed-request.ts";

type TypedAnswer = DraftOf<typeof TYPED_RESPONSE>;
type Headers = readonly { readonly name: string; readonly values: readonly string[] }[];

const SUCCESS = { status: "success", version: 1 };

export function typedAnswer(typed: TypedRequest, answer: HttpResponseMessage): TypedAnswer {
  const text = fromUtf8(answer.body);
  if (answer.code >= 400)
    return { status: { code: answer.code, message: text.replace(/\n$/, "") } };
  const headers = answer.headers
    .filter(({ key }) => key === GENERATION_HEADER)
    .map(({ key: name, values }) => ({ name, values }));
  return { status: {}, ...contentOf(typed, text, headers) };
}

function contentOf(typed: TypedRequest, text: string, headers: Headers): TypedAnswer {
  if (typed.shardsRequest) return { shardsResponse: { response: shardsOf(text), headers } };
  const json = JSON.parse(text);
  if (typed.stats) return { stats: { response: json, headers } };
  if (typed.volume) return { volume: { response: json, headers } };
  if (typed.detectedFields) return { detectedFields: { response: fieldsOf(json), headers } };
  if (typed.detectedLabels) return { detectedLabels: { response: sketchesOf(json), headers } };
  if (typed.patternsRequest) return { patterns: { response: patternsOf(json), headers } };
  if (typed.labels) return { labels: { ...SUCCESS, data: json.data ?? [], headers } };
  if (!typed.series) return queryAnswer(typed, json, headers);
  const data = (json.data ?? []).map((labels: Record<string, string>) => ({ labels }));
  return { series: { ...SUCCESS, data, headers } };
}

function queryAnswer(typed: TypedRequest, json: JsonAnswer, headers: Headers): TypedAnswer {
  const { result, warnings } = readAnswer(json);
  const { resultType, stats: statistics } = json.data;
  const about = { status: "success", headers, warnings };
  if (result.kind !== "streams") {
    const data = { resultType, result: seriesOf(timedAt(result, typed.instant?.timeTs)) };
    return { prom: { response: { ...about, data }, statistics } };
  }
  const { direction, limit } = (typed.streams ?? typed.instant)!;
  const data = {
    resultType,
    result: streamsOf(result, { isCategorized: categorizes(typed), direction }),
  };
  return { streams: { ...about, data, direction, limit, statistics } };
}

function categorizes({ metadata }: TypedRequest): boolean {
  return metadata[ENCODING_FLAGS]?.includes("categorize-labels") ?? false;
}

/** Where a client wants labels by their origin, a stream has only those that it was pushed with. */
function streamsOf(
  { streams }: StreamsResult,
  asked: { readonly isCategorized: boolean; readonly direction: number },
) {
  const pairs = (labels: Labels) => labels.map(([name, value]) => ({ name, value }));
  const all = new Map<string, { timestamp: bigint; line: string }[]>();
  for (const { labels, entries } of streams) {
    const { metadata = [], parsed = [] } = entries[0]!;
    const apart = new Set(
      asked.isCategorized ? [...metadata, ...parsed].map(([name]) => name) : [],
    );
    const own = { structuredMetadata: pairs(metadata), parsed: pairs(parsed) };
    const text = printLabels(labels.filter(([name]) => !apart.has(name)));
    const known = all.get(text) ?? [];
    for (const { time: timestamp, line } of entries) known.push({ timestamp, line, ...own });
    all.set(text, known);
  }
  const sign = asked.direction === DIRECTIONS.forward ? 1 : -1;
  return Array.from(all, ([labels, entries]) => ({
    labels,
    entries: entries.sort((a, b) => sign * Number(a.timestamp - b.timestamp)),
  }));
}

function seriesOf(result: Exclude<QueryResult, StreamsResult>) {
  const one = (labels: Labels, times: readonly number[], values: readonly number[]) => ({
    labels: labels.map(([name, value]) => ({ name: utf8(name), value: utf8(value) })),
    samples: times.map((timestampMs, at) => ({ timestampMs, value: values[at]! })),
  });
  if (result.kind === "scalar") return [one([], [result.timeMs], [result.value])];
  return result.kind === "vector"
    ? result.samples.map(({ labels, timeMs, value }) => one(labels, [timeMs], [value]))
    : result.series.map(({ labels, times, values }) => one(labels, times, values));
}

/** Fingerprints have 64 bits, which numbers of JSON lose. */
function shardsOf(text: string) {
  const quoted = text.replaceAll(/("m(?:in|ax)":)(\d+)/g, '$1"$2"');
  return JSON.parse(quoted, (_, value) => (typeof value === "string" ? BigInt(value) : value));
}

function fieldsOf({ fields = [], ...rest }: { fields?: { parsers: string[] | null }[] }) {
  return { ...rest, fields: fields.map((field) => ({ ...field, parsers: field.parsers ?? [] })) };
}

function sketchesOf({ detectedLabels: found }: { detectedLabels: { sketch: string }[] }) {
  return { detectedLabels: found.map((one) => ({ ...one, sketch: fromBase64(one.sketch)! })) };
}

function patternsOf({ data }: { data: { samples: [seconds: number, count: number][] }[] }) {
  const sample = ([seconds, value]: [number, number]) => ({ timestamp: seconds * 1000, value });
  return { series: data.map((one) => ({ ...one, samples: one.samples.map(sample) })) };
}
