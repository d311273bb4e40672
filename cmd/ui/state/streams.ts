/** Converts Loki's response format, which groups entries by stream, into lines. */

import { compareByTime, type LabelMap, type Line, type LineLabels } from "./line.ts";
import { LazyLevelLine } from "./line-reader.ts";

export interface Stream {
  readonly stream: LabelMap;
  readonly values: readonly (readonly [
    time: string,
    text: string,
    lineLabels?: { parsed?: LabelMap; structuredMetadata?: LabelMap },
  ])[];
}

/** Returns the oldest line first. Lines with equal timestamps keep their order. */
export function flattenStreams(streams: readonly Stream[]): Line[] {
  // A tail repeats the stream labels for each line, so intern them.
  const interned = new Map<string, LineLabels>();
  const lines = streams.flatMap(({ stream, values }) => {
    const key = JSON.stringify(stream);
    const sharedLabels = interned.get(key) ?? { stream, metadata: {}, parsed: {} };
    interned.set(key, sharedLabels);
    return values.map(([time, text, { parsed, structuredMetadata: metadata } = {}]): Line => {
      const labels =
        parsed || metadata
          ? { ...sharedLabels, ...(parsed && { parsed }), ...(metadata && { metadata }) }
          : sharedLabels;
      return new LazyLevelLine(time, text, labels);
    });
  });
  return lines.sort(compareByTime);
}
