/**
 * The functions of promtail's templates: Go's own, sprig's (https://masterminds.github.io/sprig), and Go's names of text
 * functions. Where sprig has a name of Go's, such as `slice`, sprig's counts. Left out are those that make keys and
 * certificates, ask the network, or compare versions.
 */
import { BUILTINS } from "../builtins.ts";
import { isShortCircuit } from "../funcs.ts";
import { NUMBER_FUNCTIONS } from "../funcs-number.ts";
import { TEXT_FUNCTIONS } from "../funcs-text.ts";
import { TIME_FUNCTIONS } from "../funcs-time.ts";
import type { FunctionTable, GoFunction } from "../functions.ts";
import { SPRIG_CODES } from "./codes.ts";
import { SPRIG_LISTS } from "./lists.ts";
import { type Machine, machineFunctions } from "./machine.ts";
import { SPRIG_PATHS } from "./paths.ts";
import { SPRIG_REGEX } from "./regex.ts";
import { SPRIG_TEXT } from "./text.ts";
import { SPRIG_TIME } from "./time.ts";
import { SPRIG_VALUES } from "./values.ts";

export interface Functions {
  has(name: string): boolean;
  find(name: string): GoFunction | undefined;
}

/** Those that only Loki has. */
const LOKI_ONLY = new Set(
  "__line__ __timestamp__ alignLeft alignRight count urlencode urldecode bytes duration_seconds toDateInZone unixEpochMillis unixEpochNanos unixToTime".split(
    " ",
  ),
);

/** Other names of functions, and what they are there. */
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

export function sprigFunctions(machine: Machine): Functions {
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
      ...SPRIG_CODES,
      ...SPRIG_PATHS,
      ...machineFunctions(machine),
    } satisfies FunctionTable),
  );
  for (const [name, same] of Object.entries(ALIASES)) table.set(name, table.get(same)!);
  return {
    has: (name) => isShortCircuit(name) || table.has(name),
    find: (name) => table.get(name),
  };
}
