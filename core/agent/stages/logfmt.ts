/**
 * The agent's `logfmt` pipeline stage: parses `key=value` pairs, and stores the values of the
 * configured keys on the entry for later stages to use.
 */

import { rawBytes, rawText } from "../../lib/bytes/raw-text.ts";
import { GoError } from "../../lib/go/go-error.ts";
import { LogfmtScanner } from "../../logql/stages/logfmt-scan.ts";
import type { SimpleStage, StageDeps } from "../stage.ts";
import { decodeStage, type YamlValue } from "../stage-config.ts";
import { checkSource, getSourceText } from "./source.ts";

export const LOGFMT_SCHEMA = { mapping: "stringMap", source: "string" } as const;

export function logfmtStage(config: YamlValue, { logger }: StageDeps): SimpleStage {
  const { mapping, source } = decodeStage(config, LOGFMT_SCHEMA);
  if (mapping === undefined || mapping.size === 0) throw new GoError("logfmt mapping is required");
  checkSource(source);
  /** Maps each logfmt key to the names under which its value is extracted. */
  const namesByKey = new Map<string, string[]>();
  for (const [name, key] of mapping) {
    const sourceKey = key || name;
    namesByKey.set(sourceKey, [...(namesByKey.get(sourceKey) ?? []), name]);
  }
  const scanner = new LogfmtScanner();
  return (entry) => {
    const text = getSourceText(entry, source);
    if (text === undefined) return true;
    const bytes = rawBytes(text);
    const textAt = (start: number, end: number) => rawText(bytes.subarray(start, end));
    scanner.start(bytes, 0, bytes.length);
    while (scanner.next()) {
      const names =
        scanner.error === undefined ? namesByKey.get(textAt(scanner.keyStart, scanner.keyEnd)) : [];
      // Unescaping the value can also set `scanner.error`, so it comes before the check.
      let value: string | undefined;
      if (names !== undefined)
        value = scanner.escaped ? scanner.unescape() : textAt(scanner.valueStart, scanner.valueEnd);
      // Values before the syntax error are kept.
      if (scanner.error !== undefined) {
        logger.log("debug", "failed to decode logfmt", { type: "logfmt", err: scanner.error });
        break;
      }
      for (const name of names ?? []) entry.setExtracted(name, value ?? "");
    }
    return true;
  };
}
