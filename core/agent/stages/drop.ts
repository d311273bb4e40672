/** The `drop` stage: drops a line if all configured conditions hold. */
import { utf8Size } from "../../lib/bytes/text.ts";
import { parseByteSize } from "../../lib/go/byte-size.ts";
import { parseGoDuration } from "../../lib/go/duration.ts";
import { GoError } from "../../lib/go/go-error.ts";
import { toUpper } from "../../lib/go/letter-case.ts";
import { quote } from "../../lib/go/quote.ts";
import { byteSize } from "../../lib/template/byte-text.ts";
import { type Entry, formatExtracted } from "../entry.ts";
import { countDropped, type SimpleStage, type StageDeps } from "../stage.ts";
import { decodeStage, rewordError, type YamlValue } from "../stage-config.ts";
import { compileStageRegex } from "./source.ts";

export const DROP_SCHEMA = {
  source: "any",
  separator: "string",
  value: "string",
  expression: "string",
  older_than: "string",
  longer_than: "string",
  drop_counter_reason: "string",
} as const;

type Condition = (entry: Entry) => boolean;

export function dropStage(config: YamlValue, deps: StageDeps): SimpleStage {
  const settings = decodeStage(config, DROP_SCHEMA);
  const { expression, value, older_than: age, longer_than: size } = settings;
  const source = parseSource(settings.source);
  if (source === undefined && !expression && age === undefined && size === undefined) {
    throw new GoError(
      "drop stage config must contain at least one of `source`, `expression`, `older_than` or `longer_than`",
    );
  }
  const conditions: Condition[] = [];
  if (size !== undefined) conditions.push(longerThan(size));
  if (age !== undefined) conditions.push(olderThan(age, deps));
  if (value !== undefined && expression !== undefined) {
    throw new GoError("drop stage config cannot contain both `expression` and `value`");
  }
  if (expression !== undefined) {
    const regex = compileStageRegex(expression, "drop stage regex compilation error");
    conditions.push(textCondition(source, (text) => regex.test(text)));
  } else if (value !== undefined) conditions.push(textCondition(source, (text) => text === value));
  else if (source !== undefined)
    conditions.push((entry) => entry.getExtracted(source) !== undefined);
  const reason = settings.drop_counter_reason || "drop_stage";
  return (entry) => {
    if (!conditions.every((condition) => condition(entry))) return true;
    countDropped(deps, reason);
    return false;
  };
}

/** Promtail's error message mentions lists, but it accepts only a string. */
function parseSource(source: YamlValue | undefined): string | undefined {
  if (source === undefined || source === null) return undefined;
  if (typeof source === "string") return source;
  throw new GoError("drop stage source invalid type should be string or list of strings");
}

function textCondition(source: string | undefined, test: (text: string) => boolean): Condition {
  if (source === undefined) return (entry) => test(entry.line);
  return (entry) => {
    const text = formatExtracted(entry.getExtracted(source));
    return text !== undefined && test(text);
  };
}

function longerThan(text: string): Condition {
  // In Promtail, `kb` is 1,024 bytes.
  const size = parseByteSize(text.replace(/([kmgtpe])b?\s*$/i, "$1ib"));
  if (size === undefined) {
    throw new GoError(
      `drop stage failed to parse longer_than to bytes: strconv.UnmarshalText: parsing ${quote(toUpper(text))}: invalid syntax`,
    );
  }
  return ({ line }) => {
    // A UTF-16 code unit encodes to between one and three bytes.
    if (line.length > size) return true;
    return line.length * 3 > size && (line.isWellFormed() ? utf8Size(line) : byteSize(line)) > size;
  };
}

function olderThan(text: string, { clock }: StageDeps): Condition {
  const age = rewordError(
    () => parseGoDuration(text),
    (reason) => `drop stage invalid duration, ${text} cannot be converted to a duration: ${reason}`,
  );
  return (entry) => entry.time < clock.now() - age;
}
