/** The stages that rewrite the line: `output`, `pack` and `decolorize`. */

import { rawBytes, rawText } from "../../lib/bytes/raw-text.ts";
import { compareText } from "../../lib/bytes/text.ts";
import { GoError } from "../../lib/go/go-error.ts";
import { quoteJson } from "../../lib/go/json-text.ts";
import { withoutEscapes } from "../../logql/stages/decolorize.ts";
import { formatExtracted } from "../entry.ts";
import type { SimpleStage, StageDeps } from "../stage.ts";
import { decodeNames, decodeStage, type YamlValue } from "../stage-config.ts";

export const OUTPUT_SCHEMA = { source: "string" } as const;

/** Replaces the line with a value that an earlier stage extracted. */
export function outputStage(config: YamlValue): SimpleStage {
  const { source = "" } = decodeStage(config, OUTPUT_SCHEMA);
  if (source === "") throw new GoError("output source value is required if output is specified");
  return (entry) => {
    const text = formatExtracted(entry.getExtracted(source));
    if (text !== undefined) entry.line = text;
    return true;
  };
}

export const PACK_SCHEMA = { labels: "any", ingest_timestamp: "bool" } as const;

/** Moves labels and the line into one JSON object, for `| unpack`. */
export function packStage(config: YamlValue, { clock }: StageDeps): SimpleStage {
  const { labels = null, ingest_timestamp: usesIngestTime = true } = decodeStage(
    config,
    PACK_SCHEMA,
  );
  const names = [...new Set(decodeNames(labels))].sort(compareText);
  return (entry) => {
    let json = "{";
    for (const name of names) {
      const value = entry.labels.get(name) ?? formatExtracted(entry.getExtracted(name));
      if (value === undefined) continue;
      json += `${quoteJson(name)}:${quoteJson(value)},`;
      entry.labels = entry.labels.without(name);
    }
    entry.line = `${json}"_entry":${quoteJson(entry.line)}}`;
    if (usesIngestTime) entry.time = clock.now();
    return true;
  };
}

/** The characters that start an ANSI escape sequence: ESC and CSI. */
const ESCAPE = /[\x1b\x9b]/;

export function decolorizeStage(): SimpleStage {
  return (entry) => {
    if (!ESCAPE.test(entry.line)) return true;
    const bytes = rawBytes(entry.line);
    const decode = (from: number, to: number) => rawText(bytes.subarray(from, to));
    entry.line = withoutEscapes(bytes, 0, bytes.length, decode) ?? entry.line;
    return true;
  };
}
