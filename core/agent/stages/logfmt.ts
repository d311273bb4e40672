/** `logfmt`: values by key. */

import { rawBytes, rawText } from "../../bytes/raw-text.ts";
import { GoError } from "../../golang/go-error.ts";
import { LogfmtScan } from "../../logql/stages/logfmt-scan.ts";
import type { SimpleStage, StageDeps } from "../stage.ts";
import { decodeStage, type YamlValue } from "../stage-config.ts";
import { checkSource, textFrom } from "./source.ts";

export const LOGFMT_SHAPE = { mapping: "texts", source: "string" } as const;

export function logfmtStage(config: YamlValue, { journal }: StageDeps): SimpleStage {
  const { mapping, source } = decodeStage(config, LOGFMT_SHAPE);
  if (mapping === undefined || mapping.size === 0) throw new GoError("logfmt mapping is required");
  checkSource(source);
  /** Several names may be wanted for one key. */
  const names = new Map<string, string[]>();
  for (const [name, key] of mapping) {
    const own = key || name;
    names.set(own, [...(names.get(own) ?? []), name]);
  }
  const scan = new LogfmtScan();
  return (entry) => {
    const text = textFrom(entry, source);
    if (text === undefined) return true;
    const bytes = rawBytes(text);
    scan.start(bytes, 0, bytes.length);
    while (scan.next()) {
      const wanted = scan.error === undefined ? names.get(textAt(scan.keyStart, scan.keyEnd)) : [];
      const value = wanted && valueText();
      // What stood before the mistake counts.
      if (scan.error !== undefined) {
        journal.log("debug", "failed to decode logfmt", { type: "logfmt", err: scan.error });
        break;
      }
      for (const name of wanted ?? []) entry.setExtracted(name, value ?? "");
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
