/**
 * The types and helpers with which the functions of Go templates are declared. A declaration has
 * Go's parameter types, so that wrong arguments get Go's errors, and an implementation:
 * `define(["string"], ([text]) => toUpper(text))`.
 */
import type { Regex } from "../regex/regex.ts";
import type { TemplateBudget } from "./limits.ts";
import type { Int, TemplateRow, Time, Value } from "./values.ts";

/**
 * Maps each Go parameter type to its representation here. `any` stands for interface{}, and `value`
 * for reflect.Value. Both accept every value, even a missing one.
 */
export interface Types {
  string: string;
  int: Int;
  float64: number;
  any: Value;
  value: Value;
  "time.Time": Time;
  "time.Duration": Int;
}

export type TypeName = keyof Types;

/** The context of a function call: the row, the clock and the work budget. */
export interface CallContext {
  readonly row: TemplateRow;
  /** Limits the work done for the row. */
  readonly budget: TemplateBudget;
  /** Looks up a function by name. The default is Loki's function set. */
  readonly find?: (name: string) => GoFunction | undefined;
  /** Returns the current time in Unix nanoseconds. */
  now(): bigint;
  /** Compiles a pattern. Throws BadRequest with Go's message. */
  regex(pattern: string): Regex;
}

export interface GoFunction {
  readonly params: readonly TypeName[];
  /** The type of the variadic arguments. */
  readonly variadicType: TypeName | undefined;
  run(args: readonly Value[], context: CallContext): Value;
  /** Whether the first argument is unused, given the others. `__line__` is then not evaluated. */
  readonly ignoresFirst?: (others: readonly Value[]) => boolean;
}

export type FunctionTable = Readonly<Record<string, GoFunction>>;

type Args<P extends readonly TypeName[]> = { readonly [K in keyof P]: Types[P[K]] };

/** Defines a function with fixed parameters. The evaluator checks their types before the call. */
export function define<const P extends readonly TypeName[]>(
  params: P,
  run: (args: Args<P>, context: CallContext) => Value,
): GoFunction {
  return {
    params,
    variadicType: undefined,
    run: (args, context) => run(args as unknown as Args<P>, context),
  };
}

/** Defines a function whose parameters are followed by any number of arguments of one type. */
export function defineVariadic<const P extends readonly TypeName[], R extends TypeName>(
  params: P,
  variadicType: R,
  run: (args: Args<P>, variadicArgs: readonly Types[R][], context: CallContext) => Value,
): GoFunction {
  return {
    params,
    variadicType,
    run: (args, context) =>
      run(
        args.slice(0, params.length) as unknown as Args<P>,
        args.slice(params.length) as unknown as readonly Types[R][],
        context,
      ),
  };
}
