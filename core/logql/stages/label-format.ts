/**
 * Implements the `label_format` stage, which renames labels (`a=b`) or sets them from templates
 * (`c="{{ .d }}"`).
 */
import type { TemplateData } from "../../lib/template/values.ts";
import { BadRequest } from "../../model/errors.ts";
import type { LabelFormat } from "../syntax/ast-stages.ts";
import { ERROR } from "./error-labels.ts";
import type { LabelBuilder } from "./label-builder.ts";
import type { NameTable } from "./name-table.ts";
import type { Row, RowStage } from "./row.ts";
import {
  createLiveData,
  createSnapshotData,
  LabelTemplate,
  type StageTemplateOptions,
} from "./template.ts";

type Step =
  | { readonly kind: "rename"; readonly id: number; readonly source: number }
  | { readonly kind: "template"; readonly id: number; readonly template: LabelTemplate };

export class LabelFormatStage implements RowStage {
  readonly labelsOnly: boolean;
  readonly #steps: readonly Step[];
  readonly #templateCount: number;
  #liveData: TemplateData | undefined;

  constructor(formats: readonly LabelFormat[], names: NameTable, options: StageTemplateOptions) {
    validateNames(formats);
    this.#steps = formats.map((format): Step => {
      const id = names.id(format.name);
      if (format.kind === "rename") return { kind: "rename", id, source: names.id(format.source) };
      const prefix = `invalid template for label '${format.name}': `;
      return {
        kind: "template",
        id,
        template: new LabelTemplate("label", format.template, prefix, options),
      };
    });
    this.#templateCount = formats.filter(({ kind }) => kind === "template").length;
    // A template may look at the line and the time.
    this.labelsOnly = this.#templateCount === 0;
  }

  run(row: Row): boolean {
    const { labels } = row;
    let data: TemplateData | undefined;
    for (const step of this.#steps) {
      if (step.kind === "rename") {
        const value = labels.get(step.source);
        if (value === undefined) continue;
        labels.set(step.id, value);
        labels.delete(step.source);
        continue;
      }
      data ??= this.#getTemplateData(labels);
      const text = step.template.execute(data, row);
      if (text !== undefined) labels.set(step.id, text);
    }
    return true;
  }

  /**
   * Returns the labels that the templates read. Several templates share a snapshot, so that none
   * sees the output of another. A single template needs no copy.
   */
  #getTemplateData(labels: LabelBuilder): TemplateData {
    if (this.#templateCount > 1) return createSnapshotData(labels);
    this.#liveData ??= createLiveData(labels);
    return this.#liveData;
  }
}

function validateNames(formats: readonly LabelFormat[]): void {
  const seen = new Set<string>();
  for (const { name } of formats) {
    if (name === ERROR) throw new BadRequest(`${ERROR} cannot be formatted`);
    if (seen.has(name)) {
      throw new BadRequest(
        `multiple label name '${name}' not allowed in a single format operation`,
      );
    }
    seen.add(name);
  }
}
