/** The `match` stage: runs nested stages on the lines that match a selector, or drops them. */
import { GoError } from "../../lib/go/go-error.ts";
import { compileSelector } from "../selector.ts";
import {
  type BufferingStage,
  type CompileStages,
  catchStageErrors,
  countDropped,
  type SimpleStage,
  type StageDeps,
} from "../stage.ts";
import { decodeStage, formatGoValue, rewordError, type YamlValue } from "../stage-config.ts";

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
    rewordError(
      () => compileSelector(selector),
      (reason) => `invalid selector syntax for match stage: ${reason}`,
    ),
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
  const pipeline = rewordError(
    () => compileStages(stages!),
    (reason) =>
      `match stage failed to create pipeline from config: ${formatGoValue(config)}: ${reason}`,
  );
  return {
    run: (entry, next) => (matchesSelector(entry) ? pipeline.run(entry, next) : next(entry)),
    tick: (next) => pipeline.tick(next),
    end: (next) => pipeline.end(next),
    bufferedEntries: () => pipeline.bufferedEntries(),
  };
}
