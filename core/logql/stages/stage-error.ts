/** Stages that cannot be built. */
import { BadRequest } from "../../model/errors.ts";
import type { Stage } from "../syntax/ast-stages.ts";
import { printStage } from "../syntax/print.ts";

/** Makes something of a stage, or of several that Loki makes one of; when it cannot be made, says which it was. */
export function makeOf<T>(stages: readonly Stage[], make: () => T): T {
  try {
    return make();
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
