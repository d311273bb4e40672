/** Frames of a tail as JSON: every entry is a stream of its own, as in Loki. */

import { jsonStreamLabels, quoteJson } from "../../lib/go/json-text.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import { streamLabels } from "../../model/result.ts";
import type { TailEntry } from "../../ports/tail.ts";
import { type EncodeOptions, encodeEntry } from "./encode-json.ts";
import { encodeLegacyEntry } from "./legacy-json.ts";
import type { TailFrame } from "./tail-session.ts";

/** `{"streams":[{"stream":{…},"values":[["<ns>","line"]]}],"dropped_entries":[…],"dropped_more":7}`; what is empty is left out. */
export function encodeTailFrame(
  { entries, dropped, droppedMore = 0 }: TailFrame,
  options: EncodeOptions = {},
): string {
  const members: string[] = [];
  if (entries.length > 0) {
    const streams = entries.map((entry) => encodeTailEntry(entry, options));
    members.push(`"streams":[${streams.join(",")}]`);
  }
  if (options.categorize) members.push('"encodingFlags":["categorize-labels"]');
  if (dropped.length > 0) {
    const drops = dropped.map(
      ({ time, labels }) => `{"timestamp":"${time}","labels":${jsonStreamLabels(labels)}}`,
    );
    members.push(`"dropped_entries":[${drops.join(",")}]`);
  }
  if (droppedMore > 0) members.push(`"dropped_more":${droppedMore}`);
  return `{${members.join(",")}}`;
}

function encodeTailEntry(entry: TailEntry, options: EncodeOptions): string {
  const labels = options.categorize ? streamLabels(entry.labels, entry) : entry.labels;
  return `{"stream":${jsonStreamLabels(labels)},"values":[${encodeEntry(entry, options)}]}`;
}

/** The frames of `/api/prom/tail`. */
export function encodeLegacyTailFrame({ entries, dropped, droppedMore = 0 }: TailFrame): string {
  const streams = entries.map(
    ({ labels, time, line }) =>
      `{"labels":${quoteJson(printLabels(labels))},"entries":[${encodeLegacyEntry(time, line)}]}`,
  );
  const drops = dropped.map(
    ({ time, labels }) => `{"timestamp":"${time}","labels":${quoteJson(printLabels(labels))}}`,
  );
  const dropList = drops.length === 0 ? "null" : `[${drops.join(",")}]`;
  const more = droppedMore === 0 ? "" : `,"dropped_more":${droppedMore}`;
  return `{"streams":[${streams.join(",")}],"dropped_entries":${dropList}${more}}\n`;
}
