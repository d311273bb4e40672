/**
 * Compiles the Go templates in the agent's pipeline stages. A template can call promtail's
 * functions and read the values that earlier stages extracted from the line.
 */
import { TemplateBudget } from "../lib/template/limits.ts";
import { parseTemplate } from "../lib/template/parse.ts";
import { runTemplate } from "../lib/template/run.ts";
import { createRegexCache } from "../lib/template/template.ts";
import type { Value } from "../lib/template/values.ts";
import { BadRequest } from "../model/errors.ts";
import type { StageDeps } from "./stage.ts";

const NAME = "pipeline_template";

/** Returns undefined if the template fails on this data. */
export type RenderTemplate = (data: Readonly<Record<string, Value>>) => string | undefined;

/** Throws TemplateError with Go's message if the template is invalid. */
export function compileStageTemplate(
  text: string,
  { clock, functions }: StageDeps,
): RenderTemplate {
  const trees = parseTemplate(NAME, text, functions.has);
  const source = { name: NAME, text, trees };
  const regex = createRegexCache();
  const now = () => clock.now();
  return (data) => {
    const budget = new TemplateBudget();
    // The engine is shared with LogQL, which passes a log row. Stage templates read `data` instead.
    const row = { line: "", timeNs: 0n };
    try {
      return runTemplate(source, data, { row, now, regex, budget, find: functions.find });
    } catch (error) {
      if (error instanceof BadRequest) return undefined;
      throw error;
    }
  };
}
