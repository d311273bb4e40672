/**
 * Decodes the streams in an ingester's query response. Ingesters merge structured metadata into the
 * stream labels, adding the suffix `_extracted` on a name collision. This module reverses that, to
 * recover the labels and metadata as they were pushed.
 */

import { decodeProto } from "../../ingest/codec/decode-proto.ts";
import { parseLabels } from "../../lib/labels/parse-labels.ts";
import type { Block, StreamBlock } from "../../model/block.ts";
import { getRowPairs, pairsToStrings } from "../../storage/chunk/deduplicate.ts";
import type { StreamCache } from "./stream-cache.ts";

const EXTRACTED = "_extracted";

/**
 * A trailing space on the label text marks a stream whose metadata was not merged into its labels.
 * Label parsers ignore the space.
 */
export const UNMERGED_LABELS_MARKER = " ";

/**
 * Decodes a response, whose streams have the same wire format as a push request. The returned
 * blocks point into `message` without copying it.
 */
export function decodeResponseStreams(
  message: Uint8Array,
  streamCache: StreamCache,
): StreamBlock[] {
  return decodeProto(message).map(({ labelText, rows: block }) => {
    if (block.metadata === undefined || labelText.endsWith(UNMERGED_LABELS_MARKER))
      return { stream: streamCache.fromText(labelText.trimEnd()), block };
    // All rows of a response stream have the same metadata, so the first row's names are enough.
    const metadataNames = new Set(
      pairsToStrings(getRowPairs(block.metadata, 0)).filter((_, index) => index % 2 === 0),
    );
    const labels = parseLabels(labelText).filter(([name]) => !metadataNames.has(name));
    const renamed = labels
      .map(([name]) => name)
      .filter((name) => metadataNames.has(name + EXTRACTED));
    return {
      stream: streamCache.fromLabels(labels),
      block: renamed.reduce(restoreMetadataName, block),
    };
  });
}

/**
 * Renames the metadata key `<name>_extracted` back to `name`. `pairs` alternates names and values,
 * as indexes into `symbols`.
 */
function restoreMetadataName(block: Block, name: string): Block {
  const { symbols, pairStarts, pairs } = block.metadata!;
  const renamedPairs = pairs.map((symbol, index) =>
    index % 2 === 0 && symbols[symbol] === name + EXTRACTED ? symbols.length : symbol,
  );
  return { ...block, metadata: { symbols: [...symbols, name], pairStarts, pairs: renamedPairs } };
}
