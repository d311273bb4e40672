/**
 * Test helpers that produce the expected log entries (the "corpus") of the fixture buckets recorded
 * from Loki, and normalize command output for comparison with them.
 */
import { recordedLines } from "../../fixtures/golden/recordings.ts";

export { BUCKETS } from "../../fixtures/golden/recordings.ts";

export interface CorpusOptions {
  readonly seed: number;
  readonly lines: number;
  readonly pods: number;
  /** The time span of the lines, in seconds. */
  readonly span?: number;
  /** Whether entries have the structured metadata fields `request_id` and `shard`. */
  readonly hasMetadata?: boolean;
}

/** Arguments that print every line of a bucket, oldest first. */
export const QUERY_ALL_ARGS = [
  "query",
  '{app=~".+"}',
  "--limit",
  "0",
  "--forward",
  "--output",
  "jsonl",
];

/**
 * Returns the generator options with which the named fixture bucket was filled. See
 * fixtures/golden/README.md.
 */
export function getCorpusOptions(bucket: string): CorpusOptions {
  if (bucket.startsWith("multi-tenant")) return { seed: 4, lines: 2400, pods: 2, span: 259_200 };
  return { seed: 3, lines: 900, pods: 1, hasMetadata: bucket.startsWith("v13") };
}

/** Returns the expected entries as sorted strings, each encoding the labels, timestamp and line. */
export function corpusEntries({ hasMetadata = false, ...options }: CorpusOptions): string[] {
  return recordedLines(options)
    .map(({ labels, ts, line }, index) => {
      // These values must match the metadata that was pushed when the buckets were recorded.
      const metadata = hasMetadata
        ? { request_id: `r${index % 97}`, shard: String(index % 3) }
        : {};
      return entryText({ ...labels, ...metadata }, ts, line);
    })
    .sort();
}

/** Converts the output of `--output jsonl` to the form that `corpusEntries` returns. */
export function printedEntries(jsonl: string): string[] {
  return jsonl
    .split("\n")
    .filter((text) => text !== "")
    .map((text) => {
      const { labels, timestamp, line } = JSON.parse(text) as {
        labels: Record<string, string>;
        timestamp: string;
        line: string;
      };
      return entryText(labels, nanoseconds(timestamp), line);
    })
    .sort();
}

/** Converts an RFC 3339 UTC timestamp to Unix nanoseconds, as a decimal string. */
export function nanoseconds(timestamp: string): string {
  const [, whole, fraction = ""] = timestamp.match(/^(.*?)(?:\.(\d+))?Z$/)!;
  return String(BigInt(Date.parse(`${whole}Z`)) * 1_000_000n + BigInt(fraction.padEnd(9, "0")));
}

/** Encodes an entry as a string that does not depend on the order of its labels. */
export function entryText(labels: Record<string, string>, time: string, line: string): string {
  return JSON.stringify([Object.entries(labels).sort(), time, line]);
}
