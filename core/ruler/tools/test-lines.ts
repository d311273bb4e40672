/** Parses the `input_streams` of a rule unit test. */
import type { YamlNode } from "../../config/yaml.ts";
import { quote } from "../../lib/go/quote.ts";
import { parseLabels } from "../../lib/labels/parse-labels.ts";
import { BadRequest } from "../../model/errors.ts";
import { msToNs } from "../../model/time.ts";
import type { YamlFields } from "../rules/yaml-fields.ts";
import type { InputLine } from "./memory-querier.ts";

/** Times of a test count from here: ranges of the first evaluations must not reach before 1970. */
export const TEST_START_MS = Date.UTC(2000, 0, 1);

const LINES_MAX = 500_000;
const TOO_MANY = `a test may have ${LINES_MAX} lines, and as many counts`;

export function readLines(
  yaml: YamlFields,
  streams: YamlNode | undefined,
  intervalMs: number,
): InputLine[] {
  const lines: InputLine[] = [];
  for (const stream of yaml.list(streams, "streams")) {
    const streamFields = yaml.fields(stream, "stream", ["labels", "lines"]);
    if (streamFields.labels === undefined)
      yaml.report(stream, `a stream needs labels: '{app="shop"}'`);
    const labels = yaml.parsed(streamFields.labels, parseLabels) ?? [];
    for (const node of yaml.list(streamFields.lines, "lines")) {
      const fields = yaml.fields(node, "line", ["line", "at", "counts", "metadata"]);
      const line = yaml.text(fields.line);
      const metadata = yaml.labels(fields.metadata);
      const atMs = yaml.durationMs(fields.at);
      const counts = yaml.parsed(fields.counts, parseCounts) ?? [1];
      if (counts.reduce((sum, count) => sum + count, lines.length) > LINES_MAX) {
        yaml.report(node, TOO_MANY);
        return [];
      }
      counts.forEach((count, step) => {
        const time = msToNs(TEST_START_MS + atMs + step * intervalMs);
        // Equal lines with the same timestamp would be deduplicated.
        for (let earlier = 0n; earlier < count; earlier++)
          lines.push({ labels, line, metadata, time: time - earlier });
      });
    }
  }
  return lines;
}

/** promtool's notation: `1+2x3` is `1 3 5 7`, `4x2` is `4 4 4`, `_x3` is three steps of nothing. */
export function parseCounts(text: string): number[] {
  const counts: number[] = [];
  for (const word of text.trim().split(/\s+/)) {
    const [, first, change = "0", times] = /^(\d+|_)(?:([+-]\d+)?x(\d+))?$/.exec(word) ?? [];
    if (first === undefined)
      throw new BadRequest(`${quote(word)} is no count: want such as 3, 3x5, 1+2x5 or _x5`);
    const length = first === "_" ? Number(times ?? 1) : Number(times ?? 0) + 1;
    if (counts.length + length > LINES_MAX) throw new BadRequest(TOO_MANY);
    for (let step = 0; step < length; step++)
      counts.push(first === "_" ? 0 : Math.max(0, Number(first) + step * Number(change)));
  }
  return counts;
}
