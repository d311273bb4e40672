import { BadRequest } from "../../model/errors.ts";
import type { Stage } from "../syntax/ast-stages.ts";
import { printStage } from "../syntax/print.ts";

/**
 * Runs `build` and adds the stages' text to a BadRequest. Loki reports adjacent line filters as one
 * stage.
 */
export function withStageContext<T>(stages: readonly Stage[], build: () => T): T {
  try {
    return build();
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    throw new BadRequest(
      `parse error : stage '${stages.map(printStage).join(" ")}' : ${error.message}`,
      {
        cause: error,
      },
    );
  }
}
