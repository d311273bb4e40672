/** The `logfmt` stage: extracts values by key. */

import { rawBytes, rawText } from "../../lib/bytes/raw-text.ts";
import { GoError } from "../../lib/go/go-error.ts";
import { LogfmtScanner } from "../../logql/stages/logfmt-scan.ts";
import type { SimpleStage, StageDeps } from "../stage.ts";
import { decodeStage, type YamlValue } from "../stage-config.ts";
import { checkSource, getSourceText } from "./source.ts";

export const LOGFMT_SHAPE = { mapping: "texts", source: "string" } as const;

export function logfmtStage(config: YamlValue, { logger }: StageDeps): SimpleStage {
  const { mapping, source } = decodeStage(config, LOGFMT_SHAPE);
  if (mapping === undefined || mapping.size === 0) throw new GoError("logfmt mapping is required");
  checkSource(source);
  /** One key may be extracted under several names. */
  const names = new Map<string, string[]>();
  for (const [name, key] of mapping) {
    const sourceKey = key || name;
    names.set(sourceKey, [...(names.get(sourceKey) ?? []), name]);
  }
  const scan = new LogfmtScanner();
  return (entry) => {
    const text = getSourceText(entry, source);
    if (text === undefined) return true;
    const bytes = rawBytes(text);
    scan.start(bytes, 0, bytes.length);
    while (scan.next()) {
      const targets = scan.error === undefined ? names.get(textAt(scan.keyStart, scan.keyEnd)) : [];
      const value = targets && valueText();
      // Values before the syntax error are kept.
      if (scan.error !== undefined) {
        logger.log("debug", "failed to decode logfmt", { type: "logfmt", err: scan.error });
        break;
      }
      for (const name of targets ?? []) entry.setExtracted(name, value ?? "");
    }
    return true;

    function textAt(start: number, end: number): string {
      return rawText(bytes.subarray(start, end));
    }
    function valueText(): string | undefined {
      return scan.escaped ? scan.unescape() : textAt(scan.valueStart, scan.valueEnd);
    }
  };
}
