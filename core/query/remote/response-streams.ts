/**
 * Restores the pushed form of the streams in an ingester's response. Ingesters add structured
 * metadata to the labels, with the suffix `_extracted` if a name collides.
 */

import { decodeProto } from "../../ingest/codec/decode-proto.ts";
import { parseLabels } from "../../lib/labels/parse-labels.ts";
import type { Block, StreamBlock } from "../../model/block.ts";
import { getRowPairs, pairsToStrings } from "../../storage/chunk/deduplicate.ts";
import type { StreamCache } from "./stream-cache.ts";

const EXTRACTED = "_extracted";

/**
 * A label suffix that marks rows sent in their pushed form. No printed label set ends in it, and
 * parsers ignore it.
 */
export const AS_PUSHED = " ";

/** Response streams have the wire format of a push. Rows are views of the message. */
export function decodeResponseStreams(
  message: Uint8Array,
  streamCache: StreamCache,
): StreamBlock[] {
  return decodeProto(message).map(({ labelText, rows: block }) => {
    if (block.metadata === undefined || labelText.endsWith(AS_PUSHED))
      return { stream: streamCache.fromText(labelText.trimEnd()), block };
    // Rows that have the same labels have the same metadata.
    const added = new Set(
      pairsToStrings(getRowPairs(block.metadata, 0)).filter((_, at) => at % 2 === 0),
    );
    const labels = parseLabels(labelText).filter(([name]) => !added.has(name));
    const renamed = labels.map(([name]) => name).filter((name) => added.has(name + EXTRACTED));
    return { stream: streamCache.fromLabels(labels), block: renamed.reduce(withPushedName, block) };
  });
}

function withPushedName(block: Block, name: string): Block {
  const { symbols, firsts, pairs } = block.metadata!;
  const named = pairs.map((symbol, at) =>
    at % 2 === 0 && symbols[symbol] === name + EXTRACTED ? symbols.length : symbol,
  );
  return { ...block, metadata: { symbols: [...symbols, name], firsts, pairs: named } };
}
