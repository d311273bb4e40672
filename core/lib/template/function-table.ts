/** Looks up the functions that a LogQL template may call: Go's built-ins and Loki's own. */
import { BUILTINS } from "./builtins.ts";
import { NUMBER_FUNCTIONS } from "./funcs-number.ts";
import { TEXT_FUNCTIONS } from "./funcs-text.ts";
import { TIME_FUNCTIONS } from "./funcs-time.ts";
import type { FunctionTable, GoFunction } from "./functions.ts";

const FUNCTIONS: ReadonlyMap<string, GoFunction> = new Map(
  Object.entries({
    ...BUILTINS,
    ...TEXT_FUNCTIONS,
    ...NUMBER_FUNCTIONS,
    ...TIME_FUNCTIONS,
  } satisfies FunctionTable),
);

/** These functions short-circuit, so the evaluator implements them itself. */
export type ShortCircuit = "and" | "or";

export function isShortCircuit(name: string): name is ShortCircuit {
  return name === "and" || name === "or";
}

export function findFunction(name: string): GoFunction | undefined {
  return FUNCTIONS.get(name);
}

export function hasFunction(name: string): boolean {
  return isShortCircuit(name) || FUNCTIONS.has(name);
}
