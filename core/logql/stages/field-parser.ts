/** The stages that find in a line what columns of fields hold. */
import type { FieldParser, PatternParser } from "../../model/fields.ts";
import type { ParserStage, Stage } from "../syntax/ast-stages.ts";

/** The stage that gives them. */
export function stageOfParser(parser: FieldParser): ParserStage {
  return parser === "json"
    ? { kind: "json", extractions: [] }
    : { kind: "logfmt", strict: false, keepEmpty: false, extractions: [] };
}

/** Undefined for a stage that gives other labels than `pattern` and the plain `json` and `logfmt`. */
export function fieldParserOf(stage: Stage): FieldParser | PatternParser | undefined {
  if (stage.kind === "pattern") return { pattern: stage.pattern };
  if (stage.kind === "json") {
    return stage.extractions.length === 0 && stage.arrays !== true ? "json" : undefined;
  }
  if (stage.kind !== "logfmt" || stage.strict || stage.keepEmpty) return undefined;
  return stage.extractions.length === 0 ? "logfmt" : undefined;
}
