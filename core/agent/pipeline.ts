/**
 * Compiles and runs the `pipeline_stages` of a scrape config. Most stages are functions that modify
 * an entry in place and return false to drop it. A buffering stage, such as `multiline`, is an
 * object that may hold entries back and pass them to a `next` callback later. A stage's "shape" is
 * the schema of its settings.
 */
import { GoError } from "../lib/go/go-error.ts";
import { BadRequest } from "../model/errors.ts";
import type { Entry } from "./entry.ts";
import {
  type BufferingStage,
  type CompileStages,
  catchStageErrors,
  type Next,
  type Stage,
  type StageDeps,
} from "./stage.ts";
import { isMap, type StageSchema, unknownSettings, type YamlValue } from "./stage-config.ts";
import { CRI_SHAPE, CriStage } from "./stages/cri.ts";
import { DOCKER_SHAPE, DockerStage } from "./stages/docker.ts";
import { DROP_SHAPE, dropStage } from "./stages/drop.ts";
import { GEOIP_SHAPE, geoipStage } from "./stages/geoip.ts";
import { JSON_SHAPE, jsonStage } from "./stages/json.ts";
import {
  labelAllowStage,
  labelDropStage,
  labelsStage,
  metadataStage,
  staticLabelsStage,
} from "./stages/labels.ts";
import {
  LIMIT_SHAPE,
  limitStage,
  SAMPLING_SHAPE,
  samplingStage,
} from "./stages/limit-and-sampling.ts";
import { LOGFMT_SHAPE, logfmtStage } from "./stages/logfmt.ts";
import { MATCH_SHAPE, matchStage } from "./stages/match.ts";
import { metricsStage } from "./stages/metrics.ts";
import { MULTILINE_SHAPE, MultilineStage } from "./stages/multiline.ts";
import {
  decolorizeStage,
  OUTPUT_SHAPE,
  outputStage,
  PACK_SHAPE,
  packStage,
} from "./stages/output.ts";
import { REGEX_SHAPE, regexStage } from "./stages/regex.ts";
import { REPLACE_SHAPE, replaceStage } from "./stages/replace.ts";
import { TEMPLATE_SHAPE, templateStage } from "./stages/template.ts";
import { TENANT_SHAPE, tenantStage } from "./stages/tenant.ts";
import { TIMESTAMP_SHAPE, timestampStage } from "./stages/timestamp.ts";

interface StageType {
  /** The schema of the stage's settings, or undefined if the stage accepts any key. */
  readonly shape?: StageSchema;
  create(config: YamlValue, deps: StageDeps, nested: CompileStages): Stage;
}

/** To add a stage, write a file in `stages/` and register it here. */
const STAGE_TYPES: Readonly<Record<string, StageType>> = {
  docker: { shape: DOCKER_SHAPE, create: (config, deps) => new DockerStage(config, deps) },
  cri: { shape: CRI_SHAPE, create: (config, deps) => new CriStage(config, deps) },
  regex: { shape: REGEX_SHAPE, create: regexStage },
  json: { shape: JSON_SHAPE, create: jsonStage },
  logfmt: { shape: LOGFMT_SHAPE, create: logfmtStage },
  replace: { shape: REPLACE_SHAPE, create: replaceStage },
  multiline: { shape: MULTILINE_SHAPE, create: (config, deps) => new MultilineStage(config, deps) },
  template: { shape: TEMPLATE_SHAPE, create: templateStage },
  timestamp: { shape: TIMESTAMP_SHAPE, create: timestampStage },
  output: { shape: OUTPUT_SHAPE, create: outputStage },
  labels: { create: labelsStage },
  labeldrop: { create: labelDropStage },
  labelallow: { create: labelAllowStage },
  static_labels: { create: staticLabelsStage },
  structured_metadata: { create: metadataStage },
  non_indexed_labels: { create: metadataStage },
  metrics: { create: metricsStage },
  tenant: { shape: TENANT_SHAPE, create: tenantStage },
  match: { shape: MATCH_SHAPE, create: matchStage },
  drop: { shape: DROP_SHAPE, create: dropStage },
  limit: { shape: LIMIT_SHAPE, create: limitStage },
  sampling: { shape: SAMPLING_SHAPE, create: samplingStage },
  pack: { shape: PACK_SHAPE, create: packStage },
  decolorize: { create: decolorizeStage },
  geoip: { shape: GEOIP_SHAPE, create: geoipStage },
};

/** Observes each entry before and after a stage. `after` receives undefined for a dropped entry. */
export interface Inspector {
  before(stage: string, entry: Entry): void;
  after(stage: string, entry: Entry | undefined): void;
}

/**
 * Compiles a list of stage definitions. Throws GoError with promtail's message for an invalid one.
 */
export function compilePipeline(
  stages: YamlValue,
  deps: StageDeps,
  inspector?: Inspector,
): Pipeline {
  const list = Array.isArray(stages) ? (stages as readonly YamlValue[]) : [];
  return new Pipeline(
    list.map((definition) => compileStage(definition, deps, inspector)),
    inspector,
  );
}

interface NamedStage {
  readonly name: string;
  readonly stage: Stage;
}

function compileStage(definition: YamlValue, deps: StageDeps, inspector?: Inspector): NamedStage {
  if (!isMap(definition)) {
    throw new GoError(
      `invalid YAML config, make sure each stage of your pipeline is a YAML object (must end with a \`:\`), check stage \`- ${definition ?? "<nil>"}\``,
    );
  }
  const [first, ...extraKeys] = Object.entries(definition);
  if (extraKeys.length > 0) throw new GoError("pipeline stage must contain only one key");
  const [name, config] = first ?? ["", null];
  try {
    const stageType = Object.hasOwn(STAGE_TYPES, name) ? STAGE_TYPES[name] : undefined;
    if (name === "eventlogmessage") throw new GoError("Windows events are not supported");
    if (stageType === undefined) throw new GoError(`Unknown stage type: ${name}`);
    for (const setting of stageType.shape === undefined
      ? []
      : unknownSettings(config, stageType.shape)) {
      deps.logger.log("warn", `the ${name} stage ignores an unknown setting: ${setting}`);
    }
    const nested: CompileStages = (inner) => compilePipeline(inner, deps, inspector);
    const stage = stageType.create(config, deps, nested);
    if (typeof stage !== "function") return { name, stage };
    return { name, stage: catchStageErrors(stage, { stage: name, otherwise: true }, deps) };
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    throw new GoError(`invalid ${name} stage config: ${error.message}`);
  }
}

export class Pipeline {
  readonly #stages: readonly NamedStage[];
  readonly #inspector: Inspector | undefined;
  readonly #buffering: readonly { readonly stage: BufferingStage; readonly index: number }[];

  constructor(stages: readonly NamedStage[], inspector?: Inspector) {
    this.#stages = stages;
    this.#inspector = inspector;
    this.#buffering = stages.flatMap(({ stage }, index) =>
      typeof stage === "function" ? [] : [{ stage, index }],
    );
  }

  get isEmpty(): boolean {
    return this.#stages.length === 0;
  }

  run(entry: Entry, next: Next): void {
    this.#runFrom(0, entry, next);
  }

  /** Emits buffered entries whose timeout has passed. Call it a few times a second. */
  tick(next: Next): void {
    for (const { stage, index } of this.#buffering) stage.tick?.(this.#continueAfter(index, next));
  }

  /** Flushes buffering stages at the end of input. */
  end(next: Next): void {
    for (const { stage, index } of this.#buffering) stage.end?.(this.#continueAfter(index, next));
  }

  /** Yields the entries that stages are buffering. */
  *held(): Iterable<Entry> {
    for (const { stage } of this.#buffering) yield* stage.held();
  }

  /** Returns the callback that continues the pipeline after a buffering stage. */
  #continueAfter(index: number, next: Next): Next {
    return (entry) => {
      this.#inspector?.after(this.#stages[index]!.name, entry);
      this.#runFrom(index + 1, entry, next);
    };
  }

  #runFrom(start: number, entry: Entry, next: Next): void {
    const stages = this.#stages;
    const inspector = this.#inspector;
    for (let index = start; index < stages.length; index++) {
      const { name, stage } = stages[index]!;
      inspector?.before(name, entry);
      if (typeof stage !== "function") {
        stage.run(entry, this.#continueAfter(index, next));
        return;
      }
      const isKept = stage(entry);
      inspector?.after(name, isKept ? entry : undefined);
      if (!isKept) return;
    }
    next(entry);
  }
}
