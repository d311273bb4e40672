/**
 * The BoltDB index identifies a stream by a digest of its labels, which is unrelated to its
 * fingerprint.
 */
import { sha256 } from "../../lib/bytes/sha256.ts";
import { toBase64, utf8 } from "../../lib/bytes/text.ts";
import { quote } from "../../lib/go/quote.ts";
import { type Labels, METRIC_NAME } from "../../model/labels.ts";

/** The metric name that all streams have in this index. */
export const METRIC = "logs";

/** Base64 without padding: 43 characters. */
export function hashText(text: string): string {
  return toBase64(sha256(utf8(text))).slice(0, -1);
}

/** The hash of `logs{app="web", pod="web-1"}`. */
export function computeSeriesId(labels: Labels): string {
  const pairs = labels
    .filter(([name]) => name !== METRIC_NAME)
    .map(([name, value]) => `${name}=${quote(value)}`);
  return hashText(`${METRIC}{${pairs.join(", ")}}`);
}

/**
 * The row shard of a series: the first four characters of its id as a number, modulo the shards.
 */
export function computeRowShard(seriesId: string, shards: number): string {
  let number = 0;
  for (let index = 0; index < 4; index++) number = number * 256 + seriesId.charCodeAt(index);
  return String(number % shards).padStart(2, "0");
}
