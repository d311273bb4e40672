/** The `replace` stage: replaces each capture group with the result of a template. */
import { GoError } from "../../lib/go/go-error.ts";
import { BadRequest } from "../../model/errors.ts";
import type { SimpleStage, StageDeps } from "../stage.ts";
import { decodeStage, type YamlValue } from "../stage-config.ts";
import { compileStageTemplate, type RenderTemplate } from "../template.ts";
import { checkSource, compileStageRegex, getSourceText } from "./source.ts";

export const REPLACE_SCHEMA = {
  expression: "string",
  source: "string",
  replace: "string",
} as const;

export function replaceStage(config: YamlValue, deps: StageDeps): SimpleStage {
  const { expression = "", source, replace = "" } = decodeStage(config, REPLACE_SCHEMA);
  if (expression === "") throw new GoError("expression is required");
  checkSource(source);
  const regex = compileStageRegex(expression, "could not compile regular expression");
  const render = tryCompileTemplate(replace, deps);
  if (render === undefined) return () => true;
  return (entry) => {
    const text = getSourceText(entry, source);
    if (text === undefined) return true;
    const data = entry.extractedStrings();
    const replacementsByGroupName = new Map<string, string>();
    let out = "";
    let copiedUpTo = 0;
    for (const match = regex.scanBounds(text); match.next();) {
      const { bounds } = match;
      // `bounds` has a start and an end offset for each group. Group 0 is the whole match.
      for (let group = 1; 2 * group < bounds.length; group++) {
        const start = bounds[2 * group]!;
        const end = bounds[2 * group + 1]!;
        // Skip a group that did not match or lies inside one already replaced.
        if (start < 0 || end < 0 || start < copiedUpTo) continue;
        const replacement = render({ ...data, Value: text.slice(start, end) });
        if (replacement === undefined) return true;
        out += text.slice(copiedUpTo, start) + replacement;
        copiedUpTo = end;
        const name = regex.groupNames[group]!;
        if (name !== "" && !replacementsByGroupName.has(name))
          replacementsByGroupName.set(name, replacement);
      }
    }
    for (const [name, value] of replacementsByGroupName) entry.setExtracted(name, value);
    // Nothing was replaced.
    if (copiedUpTo === 0 && out === "") return true;
    out += text.slice(copiedUpTo);
    if (source === undefined) entry.line = out;
    else entry.setExtracted(source, out);
    return true;
  };
}

/** Promtail accepts an invalid template, and the stage then does nothing. */
function tryCompileTemplate(replace: string, deps: StageDeps): RenderTemplate | undefined {
  try {
    return compileStageTemplate(replace, deps);
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    deps.logger.log("warn", "a replace stage is skipped: its template is invalid", {
      err: error.message,
    });
    return undefined;
  }
}
