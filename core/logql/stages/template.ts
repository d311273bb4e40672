/**
 * Runs Go templates such as `{{ .level | ToUpper }}` against a row's labels, for the `line_format`
 * and `label_format` stages.
 */
import {
  analyzeTemplate,
  compileTemplate,
  type Template,
  type TemplateOptions,
} from "../../lib/template/template.ts";
import { TemplateError } from "../../lib/template/template-error.ts";
import type { TemplateUsage } from "../../lib/template/usage.ts";
import type { TemplateData } from "../../lib/template/values.ts";
import { BadRequest, unlessInvalid } from "../../model/errors.ts";
import type { Stage } from "../syntax/ast-stages.ts";
import { DETAILS, ERROR } from "./error-labels.ts";
import type { LabelBuilder } from "./label-builder.ts";
import type { Row } from "./row.ts";
import type { GrowthLimiter } from "./template-growth.ts";

const TEMPLATE_ERROR = "TemplateFormatErr";

export interface StageTemplateOptions extends TemplateOptions {
  /** Shared by the templates of a query. */
  readonly growth: GrowthLimiter;
}

/** A compiled template of either stage. */
export class LabelTemplate {
  readonly #template: Template;
  readonly #growth: GrowthLimiter;

  /** `name` appears in the template engine's messages, and `prefix` precedes a compile error. */
  constructor(name: "line" | "label", text: string, prefix: string, options: StageTemplateOptions) {
    try {
      this.#template = compileTemplate(name, text, options);
    } catch (error) {
      if (!(error instanceof BadRequest)) throw error;
      throw new BadRequest(prefix + error.message, { cause: error });
    }
    this.#growth = options.growth;
  }

  /** If the template fails, sets the row's error and returns undefined. Throws LimitExceeded. */
  execute(data: TemplateData, row: Row): string | undefined {
    try {
      const text = this.#template.execute(data, row);
      this.#growth.recordOutput(text, row.storedSize);
      return text;
    } catch (error) {
      if (!(error instanceof TemplateError)) throw error;
      row.labels.error = TEMPLATE_ERROR;
      row.labels.details = error.message;
      return undefined;
    }
  }
}

/** The labels that a stage's templates reference, which parsers must therefore extract. */
export function templateFields(stage: Stage): readonly string[] {
  return templateUsages(stage).flatMap(({ fields }) => [...fields]);
}

/** The planner asks about a stage many times. */
const USAGES = new WeakMap<Stage, readonly TemplateUsage[]>();

/** Returns what each valid template of a stage may read. */
export function templateUsages(stage: Stage): readonly TemplateUsage[] {
  const texts = templateTexts(stage);
  if (texts.length === 0) return [];
  const name = stage.kind === "line-format" ? "line" : "label";
  // An invalid template is reported when the stage is built.
  const analyze = (text: string) => unlessInvalid(() => [analyzeTemplate(name, text)], []);
  return USAGES.getOrInsertComputed(stage, () => texts.flatMap(analyze));
}

export function templateTexts(stage: Stage): readonly string[] {
  if (stage.kind === "line-format") return [stage.template];
  if (stage.kind !== "label-format") return [];
  return stage.formats.flatMap((format) => (format.kind === "template" ? [format.template] : []));
}

/** Returns template data that reflects later changes to the labels. */
export function createLiveData(labels: LabelBuilder): TemplateData {
  return {
    get(name) {
      if (name === ERROR && labels.error !== "") return labels.error;
      if (name === DETAILS && labels.details !== "") return labels.details;
      return labels.get(labels.names.id(name));
    },
    all: () => snapshot(labels),
  };
}

/** Returns template data with a copy of the current labels. */
export function createSnapshotData(labels: LabelBuilder): TemplateData {
  const frozen = snapshot(labels);
  return { get: (name) => frozen.get(name), all: () => frozen };
}

function snapshot(labels: LabelBuilder): Map<string, string> {
  const all = new Map<string, string>();
  for (const [name] of labels.base.labels) {
    const value = labels.get(labels.names.id(name));
    if (value !== undefined) all.set(name, value);
  }
  for (let slot = 0; slot < labels.count; slot++) {
    all.set(labels.names.text(labels.id(slot)), labels.value(slot));
  }
  if (labels.error !== "") all.set(ERROR, labels.error);
  if (labels.details !== "") all.set(DETAILS, labels.details);
  return all;
}
