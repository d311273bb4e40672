/** What Loki 3 adds to a stream by itself: the name of its service, and levels and fields of its lines. */
import type { Steps } from "../../lib/concurrency/steps.ts";
import type { Block } from "../../model/block.ts";
import type { Limits } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { ParsedLabels } from "../codec/label-cache.ts";
import { withServiceName } from "../codec/service-name.ts";
import { withLevels } from "./detect-level.ts";
import { withFields } from "./discover-fields.ts";

/** A stream with Loki 3's `service_name`, where the tenant wants it. */
export function named(labels: ParsedLabels, rows: Block, limits: Limits): PushStream {
  const set = withServiceName(labels, limits.discoverServiceName);
  return { labels: set.labels, labelText: set.text, rows };
}

/** The streams with the metadata that Loki 3 finds out by itself. It comes last: limits are for what clients send. */
export function* discovered(
  streams: readonly PushStream[],
  limits: Limits,
): Steps<readonly PushStream[]> {
  const { discoverFields, discoverLogLevels, allowStructuredMetadata } = limits;
  if (!allowStructuredMetadata) return streams;
  const known: PushStream[] = [];
  for (const stream of streams) {
    let { rows } = stream;
    if (discoverFields.length > 0) rows = yield* withFields(rows, stream.labels, discoverFields);
    if (discoverLogLevels) rows = yield* withLevels(rows, stream.labels, limits);
    known.push(rows === stream.rows ? stream : { ...stream, rows });
    yield;
  }
  return known;
}
