/** What Loki 3 adds to a stream by itself: the name of its service, and levels and fields of its lines. */
import type { Block } from "../model/block.ts";
import type { Limits } from "../model/limits.ts";
import type { PushStream } from "../model/push.ts";
import { withLevels } from "./detect-level.ts";
import { withFields } from "./discover-fields.ts";
import type { ParsedLabels } from "./label-cache.ts";
import { withServiceName } from "./service-name.ts";

/** A stream with Loki 3's `service_name`, where the tenant wants it. */
export function named(labels: ParsedLabels, rows: Block, limits: Limits): PushStream {
  const set = withServiceName(labels, limits.discoverServiceName);
  return { labels: set.labels, labelText: set.text, rows };
}

/** A stream with the metadata that Loki 3 finds out by itself. It comes last: limits are for what clients send. */
export function discovered(stream: PushStream, limits: Limits): PushStream {
  const { discoverFields, discoverLogLevels, allowStructuredMetadata } = limits;
  if (!allowStructuredMetadata) return stream;
  let { rows } = stream;
  if (discoverFields.length > 0) rows = withFields(rows, stream.labels, discoverFields);
  if (discoverLogLevels) rows = withLevels(rows, stream.labels, limits);
  return rows === stream.rows ? stream : { ...stream, rows };
}
