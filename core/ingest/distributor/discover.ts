/** Adds the service name, log levels and fields that Loki 3 discovers. */
import type { Steps } from "../../lib/concurrency/steps.ts";
import type { Block } from "../../model/block.ts";
import type { Limits } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { ParsedLabels } from "../codec/label-cache.ts";
import { withServiceName } from "../codec/service-name.ts";
import { withLevels } from "./detect-level.ts";
import { withFields } from "./discover-fields.ts";

/** Builds a push stream, with `service_name` if the tenant enables it. */
export function toPushStream(labels: ParsedLabels, rows: Block, limits: Limits): PushStream {
  const set = withServiceName(labels, limits.discoverServiceName);
  return { labels: set.labels, labelText: set.text, rows };
}

/** Runs after validation, because limits apply only to what the client sent. */
export function* addDiscoveredMetadata(
  streams: readonly PushStream[],
  limits: Limits,
): Steps<readonly PushStream[]> {
  const { discoverFields, discoverLogLevels, allowStructuredMetadata } = limits;
  if (!allowStructuredMetadata) return streams;
  const result: PushStream[] = [];
  for (const stream of streams) {
    let { rows } = stream;
    if (discoverFields.length > 0) rows = yield* withFields(rows, stream.labels, discoverFields);
    if (discoverLogLevels) rows = yield* withLevels(rows, stream.labels, limits);
    result.push(rows === stream.rows ? stream : { ...stream, rows });
    yield;
  }
  return result;
}
