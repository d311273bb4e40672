/**
 * The lines in an ingester's answer, as they were pushed. Ingesters send them as a query shows them: structured metadata
 * stands among the labels too, and where it has the name of a label it is called `…_extracted`.
 */

import { decodeProto } from "../../ingest/codec/decode-proto.ts";
import { parseLabels } from "../../lib/labels/parse-labels.ts";
import type { Block, StreamBlock } from "../../model/block.ts";
import { getRowPairs, pairsToStrings } from "../../storage/chunk/entry-equality.ts";
import type { KnownStreams } from "./known-streams.ts";

const EXTRACTED = "_extracted";

/** Ends the labels of rows that are sent as they were pushed. No printed label set ends so, and parsers pass over it. */
export const AS_PUSHED = " ";

/** The streams of an answer are those of a push, field for field. Rows are views of the message. */
export function sentStreams(message: Uint8Array, known: KnownStreams): StreamBlock[] {
  return decodeProto(message).map(({ labelText, rows: block }) => {
    if (block.metadata === undefined || labelText.endsWith(AS_PUSHED))
      return { stream: known.named(labelText.trimEnd()), block };
    // Rows that have the same labels have the same metadata.
    const added = new Set(
      pairsToStrings(getRowPairs(block.metadata, 0)).filter((_, at) => at % 2 === 0),
    );
    const labels = parseLabels(labelText).filter(([name]) => !added.has(name));
    const renamed = labels.map(([name]) => name).filter((name) => added.has(name + EXTRACTED));
    return { stream: known.of(labels), block: renamed.reduce(withPushedName, block) };
  });
}

function withPushedName(block: Block, name: string): Block {
  const { symbols, firsts, pairs } = block.metadata!;
  const named = pairs.map((symbol, at) =>
    at % 2 === 0 && symbols[symbol] === name + EXTRACTED ? symbols.length : symbol,
  );
  return { ...block, metadata: { symbols: [...symbols, name], firsts, pairs: named } };
}
