/** The stages of a scrape config, one after the other. */
import { GoError } from "../golang/go-error.ts";
import { BadRequest } from "../model/errors.ts";
import type { Entry } from "./entry.ts";
import {
  guarded,
  type Holding,
  type MakeStages,
  type Next,
  type Stage,
  type StageWorld,
} from "./stage.ts";
import { isMap, type Plain, type Shape, unknownSettings } from "./stage-config.ts";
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
import { LIMIT_SHAPE, limitStage, SAMPLING_SHAPE, samplingStage } from "./stages/thin.ts";
import { TIMESTAMP_SHAPE, timestampStage } from "./stages/timestamp.ts";

interface Kind {
  /** Settings that are known; undefined where any name may stand. */
  readonly shape?: Shape;
  make(config: Plain, world: StageWorld, nested: MakeStages): Stage;
}

/** Another stage is a file in `stages/` and a line here. */
const KINDS: Readonly<Record<string, Kind>> = {
  docker: { shape: DOCKER_SHAPE, make: (config, world) => new DockerStage(config, world) },
  cri: { shape: CRI_SHAPE, make: (config, world) => new CriStage(config, world) },
  regex: { shape: REGEX_SHAPE, make: regexStage },
  json: { shape: JSON_SHAPE, make: jsonStage },
  logfmt: { shape: LOGFMT_SHAPE, make: logfmtStage },
  replace: { shape: REPLACE_SHAPE, make: replaceStage },
  multiline: { shape: MULTILINE_SHAPE, make: (config, world) => new MultilineStage(config, world) },
  template: { shape: TEMPLATE_SHAPE, make: templateStage },
  timestamp: { shape: TIMESTAMP_SHAPE, make: timestampStage },
  output: { shape: OUTPUT_SHAPE, make: outputStage },
  labels: { make: labelsStage },
  labeldrop: { make: labelDropStage },
  labelallow: { make: labelAllowStage },
  static_labels: { make: staticLabelsStage },
  structured_metadata: { make: metadataStage },
  non_indexed_labels: { make: metadataStage },
  metrics: { make: metricsStage },
  tenant: { shape: TENANT_SHAPE, make: tenantStage },
  match: { shape: MATCH_SHAPE, make: matchStage },
  drop: { shape: DROP_SHAPE, make: dropStage },
  limit: { shape: LIMIT_SHAPE, make: limitStage },
  sampling: { shape: SAMPLING_SHAPE, make: samplingStage },
  pack: { shape: PACK_SHAPE, make: packStage },
  decolorize: { make: decolorizeStage },
  geoip: { shape: GEOIP_SHAPE, make: geoipStage },
};

export const STAGE_NAMES: readonly string[] = Object.keys(KINDS);

/** Told of each entry before a stage and after it; after it undefined for one that is gone or waits. */
export interface Inspector {
  before(stage: string, entry: Entry): void;
  after(stage: string, entry: Entry | undefined): void;
}

/** Throws GoError in promtail's words for stages that are none. */
export function compilePipeline(stages: Plain, world: StageWorld, inspector?: Inspector): Pipeline {
  const list = Array.isArray(stages) ? (stages as readonly Plain[]) : [];
  return new Pipeline(
    list.map((each) => compileStage(each, world, inspector)),
    inspector,
  );
}

interface Named {
  readonly name: string;
  readonly stage: Stage;
}

function compileStage(given: Plain, world: StageWorld, inspector?: Inspector): Named {
  if (!isMap(given)) {
    throw new GoError(
      `invalid YAML config, make sure each stage of your pipeline is a YAML object (must end with a \`:\`), check stage \`- ${given ?? "<nil>"}\``,
    );
  }
  const [first, ...more] = Object.entries(given);
  if (more.length > 0) throw new GoError("pipeline stage must contain only one key");
  const [name, config] = first ?? ["", null];
  try {
    const kind = Object.hasOwn(KINDS, name) ? KINDS[name] : undefined;
    if (name === "eventlogmessage") throw new GoError("lokits does not have Windows events");
    if (kind === undefined) throw new GoError(`Unknown stage type: ${name}`);
    for (const what of kind.shape === undefined ? [] : unknownSettings(config, kind.shape)) {
      world.journal.log(
        "warn",
        `the ${name} stage ignores a setting that it does not know: ${what}`,
      );
    }
    const nested: MakeStages = (inner) => compilePipeline(inner, world, inspector);
    const stage = kind.make(config, world, nested);
    if (typeof stage !== "function") return { name, stage };
    return { name, stage: guarded(stage, { stage: name, otherwise: true }, world) };
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    throw new GoError(`invalid ${name} stage config: ${error.message}`);
  }
}

export class Pipeline {
  readonly #stages: readonly Named[];
  readonly #inspector: Inspector | undefined;
  readonly #holding: readonly { readonly stage: Holding; readonly index: number }[];

  constructor(stages: readonly Named[], inspector?: Inspector) {
    this.#stages = stages;
    this.#inspector = inspector;
    this.#holding = stages.flatMap(({ stage }, index) =>
      typeof stage === "function" ? [] : [{ stage, index }],
    );
  }

  /** True when lines go through as they are. */
  get isEmpty(): boolean {
    return this.#stages.length === 0;
  }

  run(entry: Entry, next: Next): void {
    this.#from(0, entry, next);
  }

  /** Lets go what waited for long enough. To be called a few times a second. */
  tick(next: Next): void {
    for (const { stage, index } of this.#holding) stage.tick?.(this.#behind(index, next));
  }

  /** Nothing more will come. */
  end(next: Next): void {
    for (const { stage, index } of this.#holding) stage.end?.(this.#behind(index, next));
  }

  /** Entries that are held back. */
  *held(): Iterable<Entry> {
    for (const { stage } of this.#holding) yield* stage.held();
  }

  /** Takes what a stage that holds entries lets go. */
  #behind(index: number, next: Next): Next {
    return (entry) => {
      this.#inspector?.after(this.#stages[index]!.name, entry);
      this.#from(index + 1, entry, next);
    };
  }

  #from(start: number, entry: Entry, next: Next): void {
    const stages = this.#stages;
    const inspector = this.#inspector;
    for (let index = start; index < stages.length; index++) {
      const { name, stage } = stages[index]!;
      inspector?.before(name, entry);
      if (typeof stage !== "function") {
        stage.run(entry, this.#behind(index, next));
        return;
      }
      const isKept = stage(entry);
      inspector?.after(name, isKept ? entry : undefined);
      if (!isKept) return;
    }
    next(entry);
  }
}
