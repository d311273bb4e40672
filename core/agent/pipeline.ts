/**
 * Compiles and runs the `pipeline_stages` of a scrape config. Most stages are functions that modify
 * an entry in place and return false to drop it. A buffering stage, such as `multiline`, is an
 * object that may hold entries back and pass them to a `next` callback later.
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
import { CRI_SCHEMA, CriStage } from "./stages/cri.ts";
import { DOCKER_SCHEMA, DockerStage } from "./stages/docker.ts";
import { DROP_SCHEMA, dropStage } from "./stages/drop.ts";
import { GEOIP_SCHEMA, geoipStage } from "./stages/geoip.ts";
import { JSON_SCHEMA, jsonStage } from "./stages/json.ts";
import {
  labelAllowStage,
  labelDropStage,
  labelsStage,
  metadataStage,
  staticLabelsStage,
} from "./stages/labels.ts";
import {
  LIMIT_SCHEMA,
  limitStage,
  SAMPLING_SCHEMA,
  samplingStage,
} from "./stages/limit-and-sampling.ts";
import { LOGFMT_SCHEMA, logfmtStage } from "./stages/logfmt.ts";
import { MATCH_SCHEMA, matchStage } from "./stages/match.ts";
import { metricsStage } from "./stages/metrics.ts";
import { MULTILINE_SCHEMA, MultilineStage } from "./stages/multiline.ts";
import {
  decolorizeStage,
  OUTPUT_SCHEMA,
  outputStage,
  PACK_SCHEMA,
  packStage,
} from "./stages/output.ts";
import { REGEX_SCHEMA, regexStage } from "./stages/regex.ts";
import { REPLACE_SCHEMA, replaceStage } from "./stages/replace.ts";
import { STACK_TRACES_SCHEMA, StackTracesStage } from "./stages/stack-traces.ts";
import { TEMPLATE_SCHEMA, templateStage } from "./stages/template.ts";
import { TENANT_SCHEMA, tenantStage } from "./stages/tenant.ts";
import { TIMESTAMP_SCHEMA, timestampStage } from "./stages/timestamp.ts";

interface StageType {
  /** The schema of the stage's settings, or undefined if the stage accepts any key. */
  readonly schema?: StageSchema;
  create(config: YamlValue, deps: StageDeps, nested: CompileStages): Stage;
}

/** To add a stage, write a file in `stages/` and register it here. */
const STAGE_TYPES: Readonly<Record<string, StageType>> = {
  docker: { schema: DOCKER_SCHEMA, create: (config, deps) => new DockerStage(config, deps) },
  cri: { schema: CRI_SCHEMA, create: (config, deps) => new CriStage(config, deps) },
  regex: { schema: REGEX_SCHEMA, create: regexStage },
  json: { schema: JSON_SCHEMA, create: jsonStage },
  logfmt: { schema: LOGFMT_SCHEMA, create: logfmtStage },
  replace: { schema: REPLACE_SCHEMA, create: replaceStage },
  multiline: {
    schema: MULTILINE_SCHEMA,
    create: (config, deps) => new MultilineStage(config, deps),
  },
  stack_traces: {
    schema: STACK_TRACES_SCHEMA,
    create: (config, deps) => new StackTracesStage(config, deps),
  },
  template: { schema: TEMPLATE_SCHEMA, create: templateStage },
  timestamp: { schema: TIMESTAMP_SCHEMA, create: timestampStage },
  output: { schema: OUTPUT_SCHEMA, create: outputStage },
  labels: { create: labelsStage },
  labeldrop: { create: labelDropStage },
  labelallow: { create: labelAllowStage },
  static_labels: { create: staticLabelsStage },
  structured_metadata: { create: metadataStage },
  non_indexed_labels: { create: metadataStage },
  metrics: { create: metricsStage },
  tenant: { schema: TENANT_SCHEMA, create: tenantStage },
  match: { schema: MATCH_SCHEMA, create: matchStage },
  drop: { schema: DROP_SCHEMA, create: dropStage },
  limit: { schema: LIMIT_SCHEMA, create: limitStage },
  sampling: { schema: SAMPLING_SCHEMA, create: samplingStage },
  pack: { schema: PACK_SCHEMA, create: packStage },
  decolorize: { create: decolorizeStage },
  geoip: { schema: GEOIP_SCHEMA, create: geoipStage },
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
    const ignored = stageType.schema === undefined ? [] : unknownSettings(config, stageType.schema);
    for (const setting of ignored) {
      deps.logger.log("warn", `the ${name} stage ignores an unknown setting: ${setting}`);
    }
    const nested: CompileStages = (inner) => compilePipeline(inner, deps, inspector);
    const stage = stageType.create(config, deps, nested);
    if (typeof stage !== "function") return { name, stage };
    // If the stage throws, the entry is kept and goes on to the next stage.
    return { name, stage: catchStageErrors(stage, { stage: name, resultOnError: true }, deps) };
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

  /** Returns a pipeline that runs one more stage before these. */
  prepend(name: string, stage: Stage): Pipeline {
    return new Pipeline([{ name, stage }, ...this.#stages], this.#inspector);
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
  *bufferedEntries(): Iterable<Entry> {
    for (const { stage } of this.#buffering) yield* stage.bufferedEntries();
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
