/**
 * Implements the `line_format` stage, which replaces the line with the output of a template such as
 * `{{ .msg }}`.
 */
import type { TemplateData } from "../../lib/template/values.ts";
import type { Row, RowStage } from "./row.ts";
import {
  compileLabelTemplate,
  createLiveData,
  type LabelTemplate,
  type StageTemplateOptions,
  TEMPLATE_ERROR,
} from "./template.ts";

export class LineFormatStage implements RowStage {
  readonly labelsOnly = false;
  readonly #template: LabelTemplate;
  #data: TemplateData | undefined;

  constructor(template: string, options: StageTemplateOptions) {
    this.#template = compileLabelTemplate("line", template, {
      ...options,
      prefix: "invalid line template: ",
    });
  }

  run(row: Row): boolean {
    // All rows share one label builder, so its view is reusable.
    this.#data ??= createLiveData(row.labels);
    const result = this.#template.execute(this.#data, row);
    if (result.error === undefined) row.setLine(result.text);
    else {
      row.labels.error = TEMPLATE_ERROR;
      row.labels.details = result.error;
    }
    return true;
  }
}
