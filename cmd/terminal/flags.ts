/**
 * Parses the command line of a `lokits` command into a `Flags` object, from which the command reads
 * its options by name. The flags are declared in the format of citty, the CLI framework, but parsed
 * here so that the syntax and the errors match those of logcli, Loki's CLI.
 */
import { parseArgs } from "node:util";
import type { ArgsDef } from "citty";
import { nearestFlag } from "../../core/lib/text/nearest.ts";

/** An invalid command line. The exit code is 2. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

export interface Flags {
  /**
   * Returns the value of a string flag, falling back to its environment variable and then to its
   * default.
   */
  text(name: string): string | undefined;
  /** Every value of an option that may be repeated. */
  list(name: string): readonly string[];
  /**
   * Returns the value of a boolean flag, falling back to its environment variable and then to
   * its default.
   */
  isEnabled(name: string): boolean;
  /**
   * Whether the flag is on the command line, with any value. A variable or default does not count.
   */
  wasPassed(name: string): boolean;
  /**
   * Like `text`, for a whole number. Throws UsageError if it is below `min`, which defaults to 0.
   */
  integer(name: string, min?: number): number | undefined;
  readonly positionals: readonly string[];
}

/** Definitions in citty's format. A flag may name the environment variable that supplies its default. */
export type FlagDefinitions = Record<string, ArgsDef[string] & { readonly variable?: string }>;

export function parseFlags(rawArgs: readonly string[], args: FlagDefinitions): Flags {
  const { values, lists, positionals } = parse(rawArgs, toParserOptions(args));
  const text = (name: string): string | undefined => {
    const variable = args[name]?.variable;
    const value = values.get(name) ?? (variable && process.env[variable]);
    const chosen = typeof value === "string" && value !== "" ? value : undefined;
    checkChoice(name, chosen, args[name]);
    return chosen ?? getDefault(args[name]);
  };
  return {
    text,
    list: (name) => lists.get(name) ?? [],
    isEnabled: (name) => {
      const value = values.get(name);
      if (typeof value === "boolean") return value;
      return readBooleanVariable(args[name]?.variable) || args[name]?.default === true;
    },
    wasPassed: (name) => values.has(name),
    integer: (name, min = 0) => {
      const value = text(name);
      if (value === undefined) return undefined;
      const number = Number(value);
      if (!Number.isInteger(number) || number < min) {
        throw new UsageError(`--${name} is "${value}", want a whole number of at least ${min}`);
      }
      return number;
    },
    positionals,
  };
}

/**
 * Throws UsageError for extra arguments, because ignoring them would run a different query than
 * intended.
 */
export function rejectExtraArgs({ positionals }: Flags, args: ArgsDef): void {
  const expected = Object.values(args).filter(({ type }) => type === "positional").length;
  if (positionals.length > expected) throw new UsageError(`unexpected ${positionals[expected]}`);
}

/** Throws UsageError if one of the flags was passed. `situation` is, for example, "on a bucket". */
export function rejectFlags(flags: Flags, names: readonly string[], situation: string): void {
  const name = names.find(flags.wasPassed);
  if (name !== undefined) throw new UsageError(`--${name} does not work ${situation}`);
}

/** The flags by each of their long spellings. */
type Options = Record<string, { name: string; type: "string" | "boolean"; short?: string }>;

function toParserOptions(args: ArgsDef): Options {
  const options: Options = {};
  for (const [name, { type, ...def }] of Object.entries(args)) {
    if (type === "positional") continue;
    const alias = "alias" in def ? String(def.alias) : "";
    options[name] = {
      name,
      type: type === "boolean" ? "boolean" : "string",
      ...(alias.length === 1 && { short: alias }),
    };
    if (alias.length > 1) options[alias] = options[name];
  }
  return options;
}

/** Matches a relative time such as `-3h`, which is a value and not a flag. */
const RELATIVE_TIME = /^-\d+(ms|[smhdwy])/;

interface Parsed {
  /** The last value of each flag. */
  readonly values: ReadonlyMap<string, string | boolean>;
  readonly lists: ReadonlyMap<string, readonly string[]>;
  readonly positionals: readonly string[];
}

function parse(rawArgs: readonly string[], options: Options): Parsed {
  const args = [...rawArgs];
  const { tokens, positionals } = parseArgs({
    args,
    options,
    tokens: true,
    strict: false,
    allowPositionals: true,
  });
  const values = new Map<string, string | boolean>();
  const lists = new Map<string, string[]>();
  for (const token of tokens) {
    if (token.kind !== "option") continue;
    const { rawName, value, inlineValue } = token;
    const option = options[token.name];
    const name = option?.name ?? token.name;
    const isKnown =
      option !== undefined && (rawName.startsWith("--") || option.short === rawName.slice(1));
    if (!isKnown) {
      // The only other valid form is `--no-NAME`, which turns a boolean flag off.
      const negatedFlag = name.replace(/^no-/, "");
      const isNegation = negatedFlag !== name && options[negatedFlag]?.type === "boolean";
      if (!isNegation || value !== undefined)
        throw unknownFlagError(rawName, args[token.index]!, options);
      values.set(negatedFlag, false);
    } else if (option.type === "boolean") {
      if (value !== undefined && value !== "true" && value !== "false")
        throw new UsageError(`flag '${rawName}' is "${value}", want true or false`);
      values.set(name, value !== "false");
    } else {
      // In `--limit --quiet`, the second word is a flag, not a value. Such a value must be attached
      // with "=".
      const isFlag =
        inlineValue === false && /^-./.test(value ?? "") && !RELATIVE_TIME.test(value!);
      if (value === undefined || isFlag)
        throw new UsageError(`expected argument for flag '${rawName}'`);
      values.set(name, value);
      lists.set(name, [...(lists.get(name) ?? []), value]);
    }
  }
  return { values, lists, positionals };
}

/** `argument` is the whole word, in which `-limit` reads as several short flags. */
function unknownFlagError(rawName: string, argument: string, options: Options): UsageError {
  if (!rawName.startsWith("--")) {
    const longName = argument.slice(1).replace(/=.*/s, "");
    const hint = Object.hasOwn(options, longName) ? `, did you mean --${longName}` : "";
    return new UsageError(`unknown short flag '${rawName}'${hint}`);
  }
  const suggestion = nearestFlag(rawName.slice(2), Object.keys(options));
  const hint = suggestion === undefined ? "" : `, did you mean --${suggestion}`;
  return new UsageError(`unknown long flag '${rawName}'${hint}`);
}

const TRUE_WORDS = ["1", "t", "true", "yes"];
const FALSE_WORDS = ["", "0", "f", "false", "no"];

/** Throws UsageError for a non-boolean value: a typo must not toggle certificate verification. */
function readBooleanVariable(variable: string | undefined): boolean {
  if (variable === undefined) return false;
  const text = process.env[variable] ?? "";
  const value = text.toLowerCase();
  if (!TRUE_WORDS.includes(value) && !FALSE_WORDS.includes(value))
    throw new UsageError(`${variable} is "${text}", want true or false`);
  return TRUE_WORDS.includes(value);
}

function checkChoice(
  name: string,
  value: string | undefined,
  def: ArgsDef[string] | undefined,
): void {
  if (value === undefined || def?.type !== "enum" || def.options === undefined) return;
  // An enum with a value hint accepts other values too; the caller validates them.
  if (def.valueHint !== undefined) return;
  if (!def.options.includes(value)) {
    throw new UsageError(
      `--${name}: enum value must be one of ${def.options.join(",")}, got '${value}'`,
    );
  }
}

function getDefault(def: ArgsDef[string] | undefined): string | undefined {
  return def !== undefined && "default" in def && typeof def.default === "string"
    ? def.default
    : undefined;
}

/** Returns the index of the first positional argument, unless an unknown flag might consume it. */
export function findFirstPositional(args: readonly string[], flags: ArgsDef): number | undefined {
  const options = toParserOptions(flags);
  const first = parseArgs({
    args,
    options,
    tokens: true,
    strict: false,
    allowNegative: true,
  }).tokens.find(
    (token) => token.kind !== "option" || !(token.inlineValue || token.name in options),
  );
  return first?.kind === "positional" ? first.index : undefined;
}
