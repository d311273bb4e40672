/**
 * The function set of promtail's templates: Go's built-ins, sprig
 * (https://masterminds.github.io/sprig), and Go's string functions. Sprig wins a name conflict,
 * such as `slice`. Functions for keys, certificates, the network and version comparison are
 * omitted.
 */
import { BUILTINS } from "../builtins.ts";
import { NUMBER_FUNCTIONS } from "../funcs-number.ts";
import { TEXT_FUNCTIONS } from "../funcs-text.ts";
import { TIME_FUNCTIONS } from "../funcs-time.ts";
import { isShortCircuit } from "../function-table.ts";
import type { FunctionTable, GoFunction } from "../functions.ts";
import { SPRIG_ENCODING } from "./encoding.ts";
import { SPRIG_LISTS } from "./lists.ts";
import { SPRIG_PATHS } from "./paths.ts";
import { SPRIG_REGEX } from "./regex.ts";
import { createSystemFunctions, type SprigDeps } from "./system.ts";
import { SPRIG_TEXT } from "./text.ts";
import { SPRIG_TIME } from "./time.ts";
import { SPRIG_VALUES } from "./values.ts";

export interface Functions {
  has(name: string): boolean;
  find(name: string): GoFunction | undefined;
}

/** The functions that Loki's templates have but Promtail's do not. */
const LOKI_ONLY = new Set(
  "__line__ __timestamp__ alignLeft alignRight count urlencode urldecode bytes duration_seconds toDateInZone unixEpochMillis unixEpochNanos unixToTime".split(
    " ",
  ),
);

/** Maps each alias to its function. */
const ALIASES: Readonly<Record<string, string>> = {
  trimall: "trimAll",
  biggest: "max",
  mustToDate: "toDate",
  mustFromJson: "fromJson",
  mustToRawJson: "toRawJson",
  mustToPrettyJson: "toPrettyJson",
  mustRegexReplaceAll: "regexReplaceAll",
  mustRegexReplaceAllLiteral: "regexReplaceAllLiteral",
  mustDeepCopy: "deepCopy",
  mustMerge: "merge",
  mustMergeOverwrite: "mergeOverwrite",
  mustAppend: "append",
  mustPush: "push",
  mustPrepend: "prepend",
  mustFirst: "first",
  mustRest: "rest",
  mustLast: "last",
  mustInitial: "initial",
  mustReverse: "reverse",
  mustUniq: "uniq",
  mustWithout: "without",
  mustHas: "has",
  mustSlice: "slice",
  mustChunk: "chunk",
  mustCompact: "compact",
  osBase: "base",
  osDir: "dir",
  osClean: "clean",
  osExt: "ext",
  osIsAbs: "isAbs",
};

export function sprigFunctions(deps: SprigDeps): Functions {
  const loki: FunctionTable = { ...TEXT_FUNCTIONS, ...NUMBER_FUNCTIONS, ...TIME_FUNCTIONS };
  const table = new Map(
    Object.entries({
      ...BUILTINS,
      ...Object.fromEntries(Object.entries(loki).filter(([name]) => !LOKI_ONLY.has(name))),
      ...SPRIG_TEXT,
      ...SPRIG_LISTS,
      ...SPRIG_VALUES,
      ...SPRIG_REGEX,
      ...SPRIG_TIME,
      ...SPRIG_ENCODING,
      ...SPRIG_PATHS,
      ...createSystemFunctions(deps),
    } satisfies FunctionTable),
  );
  for (const [name, target] of Object.entries(ALIASES)) table.set(name, table.get(target)!);
  return {
    has: (name) => isShortCircuit(name) || table.has(name),
    find: (name) => table.get(name),
  };
}
