/** Templates of stages: promtail's functions, over everything that was found. */
import { TemplateEffort } from "../golang/template/limits.ts";
import { parseTemplate } from "../golang/template/parse.ts";
import { runTemplate } from "../golang/template/run.ts";
import { regexCache } from "../golang/template/template.ts";
import type { Value } from "../golang/template/values.ts";
import { BadRequest } from "../model/errors.ts";
import type { StageDeps } from "./stage.ts";

const NAME = "pipeline_template";

/** undefined when the template fails on this data. */
export type Fill = (data: Readonly<Record<string, Value>>) => string | undefined;

/** Throws TemplateError in Go's words when the text is no template. */
export function compileFill(text: string, { clock, functions }: StageDeps): Fill {
  const trees = parseTemplate(NAME, text, functions.has);
  const source = { name: NAME, text, trees };
  const regex = regexCache();
  const now = () => clock.now();
  return (data) => {
    const effort = new TemplateEffort();
    const row = { line: "", timeNs: 0n };
    try {
      return runTemplate(source, data, { row, now, regex, effort, find: functions.find });
    } catch (error) {
      if (error instanceof BadRequest) return undefined;
      throw error;
    }
  };
}
