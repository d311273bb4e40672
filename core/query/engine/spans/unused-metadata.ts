/**
 * Skips decoding a chunk's structured metadata if a metric query uses none of its names. Decoding
 * metadata can cost as much as parsing the lines.
 */

import { utf8 } from "../../../lib/bytes/text.ts";
import { findSpellingInvariant } from "../../../lib/labels/metadata-name.ts";
import { ERROR } from "../../../logql/stages/error-labels.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { Stage } from "../../../logql/syntax/ast-stages.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import type { ByteSearch } from "../../../ports/byte-search.ts";
import type { SymbolsTest } from "../../../ports/log-source.ts";
import type { MetricConsumer } from "../plan/physical.ts";

/**
 * Returns a function that tests whether the query may need a chunk's metadata. It takes the chunk's
 * symbols (its encoded metadata names and values). Returns undefined if metadata must always be
 * decoded.
 */
export function createMetadataNeedTest(
  consumers: readonly MetricConsumer[],
  search: ByteSearch,
): SymbolsTest | undefined {
  if (!FAST_PATHS.unusedMetadata.isEnabled) return undefined;
  const names = [ERROR];
  for (const { metadataNames, aggregation } of consumers) {
    const { log, unwrap } = aggregation.range;
    // A line with an error keeps all its labels.
    if (metadataNames === undefined || unwrap !== undefined || log.stages.some(maySetError))
      return undefined;
    names.push(...metadataNames);
  }
  // A name may be stored unnormalized, so search for a part that all its spellings contain.
  const texts = new Set(names.map(findSpellingInvariant));
  if (texts.has("") || texts.size > FAST_PATHS.unusedMetadata.thresholds.maxNames) return undefined;
  const needles = [...texts].map(utf8);
  // The blocks of a chunk share their symbols, which are searched only once.
  let lastBytes: Uint8Array | undefined;
  let hasName = true;
  return (bytes) => {
    if (bytes !== lastBytes)
      hasName = needles.some((needle) => search.indexOf(bytes, needle, 0) >= 0);
    lastBytes = bytes;
    if (!hasName) FAST_PATHS.unusedMetadata.uses++;
    return hasName;
  };
}

function maySetError(stage: Stage): boolean {
  if (stage.kind === "label-filter") return stage.filter.kind !== "string";
  return !TRAITS[stage.kind].cannotFail;
}
