/**
 * Implements the `line_format` stage, which replaces the line with the output of a template such as
 * `{{ .msg }}`.
 */
import type { TemplateData } from "../../lib/template/values.ts";
import type { Row, RowStage } from "./row.ts";
import { createLiveData, LabelTemplate, type StageTemplateOptions } from "./template.ts";

export class LineFormatStage implements RowStage {
  readonly labelsOnly = false;
  readonly #template: LabelTemplate;
  #data: TemplateData | undefined;

  constructor(template: string, options: StageTemplateOptions) {
    this.#template = new LabelTemplate("line", template, "invalid line template: ", options);
  }

  run(row: Row): boolean {
    // All rows share one label builder, so its view is reusable.
    this.#data ??= createLiveData(row.labels);
    const text = this.#template.execute(this.#data, row);
    if (text !== undefined) row.setLine(text);
    return true;
  }
}
