/** The `match` stage: runs nested stages on the lines that match a selector, or drops them. */
import { GoError } from "../../lib/go/go-error.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Entry } from "../entry.ts";
import { compileSelector, type EntryPredicate } from "../selector.ts";
import {
  type BufferingStage,
  type CompileStages,
  catchStageErrors,
  countDropped,
  type Next,
  type SimpleStage,
  type StageDeps,
} from "../stage.ts";
import { decodeStage, formatGoValue, type YamlValue } from "../stage-config.ts";

export const MATCH_SCHEMA = {
  selector: "string",
  stages: "any",
  action: "string",
  pipeline_name: "string",
  drop_counter_reason: "string",
} as const;

export function matchStage(
  config: YamlValue,
  deps: StageDeps,
  compileStages: CompileStages,
): SimpleStage | BufferingStage {
  const settings = decodeStage(config, MATCH_SCHEMA);
  const { selector = "", action = "keep", stages } = settings;
  if (selector === "") throw new GoError("selector statement required for match stage");
  if (action !== "keep" && action !== "drop") {
    throw new GoError("match stage action should be 'keep' or 'drop'");
  }
  const hasStages = Array.isArray(stages) && stages.length > 0;
  if (action === "keep" && !hasStages) {
    throw new GoError(
      "match stage requires at least one additional stage to be defined in '- stages'",
    );
  }
  if (action === "drop" && hasStages) {
    throw new GoError("match stage configured to drop entries cannot contains stages");
  }
  const matchesSelector = catchStageErrors(
    parseSelector(selector),
    { stage: "match", resultOnError: false },
    deps,
  );
  if (action === "drop") {
    const reason = settings.drop_counter_reason || "match_stage";
    return (entry) => {
      if (!matchesSelector(entry)) return true;
      countDropped(deps, reason);
      return false;
    };
  }
  try {
    return new ConditionalPipeline(matchesSelector, compileStages(stages!));
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    const text = formatGoValue(config);
    throw new GoError(
      `match stage failed to create pipeline from config: ${text}: ${error.message}`,
    );
  }
}

function parseSelector(text: string): EntryPredicate {
  try {
    return compileSelector(text);
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    throw new GoError(`invalid selector syntax for match stage: ${error.message}`);
  }
}

class ConditionalPipeline implements BufferingStage {
  readonly #matchesSelector: EntryPredicate;
  readonly #pipeline: Required<BufferingStage>;

  constructor(matchesSelector: EntryPredicate, pipeline: Required<BufferingStage>) {
    this.#matchesSelector = matchesSelector;
    this.#pipeline = pipeline;
  }

  run(entry: Entry, next: Next): void {
    if (this.#matchesSelector(entry)) this.#pipeline.run(entry, next);
    else next(entry);
  }

  tick(next: Next): void {
    this.#pipeline.tick(next);
  }

  end(next: Next): void {
    this.#pipeline.end(next);
  }

  bufferedEntries(): Iterable<Entry> {
    return this.#pipeline.bufferedEntries();
  }
}
