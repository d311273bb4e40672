/** `replace`: what the groups of a pattern caught, made into something else. */
import { GoError } from "../../golang/go-error.ts";
import { BadRequest } from "../../model/errors.ts";
import type { SimpleStage, StageDeps } from "../stage.ts";
import { decodeStage, type YamlValue } from "../stage-config.ts";
import { compileFill, type Fill } from "../template.ts";
import { checkSource, stageRegex, textFrom } from "./source.ts";

export const REPLACE_SHAPE = { expression: "string", source: "string", replace: "string" } as const;

export function replaceStage(config: YamlValue, deps: StageDeps): SimpleStage {
  const { expression = "", source, replace = "" } = decodeStage(config, REPLACE_SHAPE);
  if (expression === "") throw new GoError("expression is required");
  checkSource(source);
  const regex = stageRegex(expression, "could not compile regular expression");
  const fill = fillOf(replace, deps);
  if (fill === undefined) return () => true;
  return (entry) => {
    const text = textFrom(entry, source);
    if (text === undefined) return true;
    const data = entry.extractedStrings();
    const named = new Map<string, string>();
    let out = "";
    let at = 0;
    for (const bounds of regex.matchBounds(text)) {
      for (let group = 1; 2 * group < bounds.length; group++) {
        const [start, end] = [bounds[2 * group]!, bounds[2 * group + 1]!];
        // One that took no part, or lies within one that is replaced already.
        if (start < 0 || end < 0 || start < at) continue;
        const made = fill({ ...data, Value: text.slice(start, end) });
        if (made === undefined) return true;
        out += text.slice(at, start) + made;
        at = end;
        const name = regex.groupNames[group]!;
        if (name !== "" && !named.has(name)) named.set(name, made);
      }
    }
    for (const [name, value] of named) entry.setExtracted(name, value);
    if (at === 0 && out === "") return true;
    out += text.slice(at);
    if (source === undefined) entry.line = out;
    else entry.setExtracted(source, out);
    return true;
  };
}

/** Promtail takes a template that is none, and then does nothing. */
function fillOf(replace: string, deps: StageDeps): Fill | undefined {
  try {
    return compileFill(replace, deps);
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    deps.journal.log("warn", "a replace stage does nothing: its template has a mistake", {
      err: error.message,
    });
    return undefined;
  }
}
