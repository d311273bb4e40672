/** Compiles the parser of a line format into a call of its kernel. */
import {
  type ExtractKernel,
  FIELD_OPTIONS,
  MAX_ARGUMENT_BYTES,
  MAX_COLUMNS,
} from "../../../../lib/bytes/extract-kernel.ts";
import { Memo } from "../../../../lib/cache/cache.ts";
import { compileBytecode } from "../../../../lib/regex/bytecode.ts";
import { parseRegex } from "../../../../lib/regex/parse.ts";
import { parsePatternParts } from "../../../../logql/stages/pattern-parts.ts";
import { ColumnSelector, type FieldFormat } from "./column-selector.ts";

interface CaptureFormat {
  readonly kind: "pattern" | "regexp";
  readonly pattern: string;
  readonly names: readonly string[];
}

export type LineFormat = FieldFormat | CaptureFormat;

/** Parses the lines in the kernel's window into columns that have been cleared. */
type KernelParser = (kernel: ExtractKernel) => void;

export interface WindowParser {
  readonly parse: KernelParser;
  readonly columns: {
    readonly names: readonly string[];
    readonly omitted: Set<string> | undefined;
  };
}

export interface ParserOptions {
  /** Whether to keep the fields that are not wanted too, as far as their values repeat. */
  readonly keepsOthers?: boolean;
  /** Whether errors after the last wanted field may be missed. */
  readonly ignoresErrors?: boolean;
}

const NO_BYTES: Uint8Array = new Uint8Array(0);
/** Every task of a query, and every refresh, has the same patterns. */
const compiled = new Memo<{ readonly parser: KernelParser | undefined }>(32);

/** Returns undefined if the kernel cannot run the pattern, or has too few columns. */
export function compileKernelParser(
  format: LineFormat,
  wanted: readonly string[],
  { keepsOthers = false, ignoresErrors = false }: ParserOptions = {},
): WindowParser | undefined {
  if ("pattern" in format) {
    const parse = compileCaptures(format);
    return (
      parse && {
        parse,
        columns: { names: format.names, omitted: keepsOthers ? new Set() : undefined },
      }
    );
  }
  if (wanted.length > MAX_COLUMNS) return undefined;
  const columns = new ColumnSelector(format, wanted, keepsOthers);
  const options = getFieldOptions(format);
  const keepsFirst = format.kind !== "logfmt-keys" && format.kind !== "unpack";
  const stopAt = ignoresErrors && keepsFirst && !keepsOthers ? wanted.length : 0;
  return { columns, parse: (kernel) => kernel.readFields(columns, options, stopAt) };
}

function getFieldOptions(format: FieldFormat): number {
  switch (format.kind) {
    case "json":
      return FIELD_OPTIONS.skipsIndent | (format.entersArrays ? FIELD_OPTIONS.checksArrays : 0);
    case "json-paths":
      return 0;
    case "unpack":
      // The last value wins, but an early filter sees them all.
      return FIELD_OPTIONS.keepsNoRepeat;
    case "logfmt":
      return FIELD_OPTIONS.logfmt;
    case "logfmt-keys":
      return FIELD_OPTIONS.logfmt | FIELD_OPTIONS.keepsLast;
  }
}

function compileCaptures({ kind, pattern, names }: CaptureFormat): KernelParser | undefined {
  if (names.length > MAX_COLUMNS || pattern.length > MAX_ARGUMENT_BYTES) return undefined;
  const compile = kind === "pattern" ? compilePattern : compileRegexp;
  return compiled.get(`${kind} ${pattern}`, () => ({ parser: compile(pattern) })).parser;
}

function compileRegexp(pattern: string): KernelParser | undefined {
  const bytecode = compileBytecode(parseRegex(pattern), pattern);
  if (bytecode === undefined || bytecode.bytes.length > MAX_ARGUMENT_BYTES) return undefined;
  return ({ argument, functions, rows }) => {
    argument.set(bytecode.bytes);
    functions.readRegexp(rows, bytecode.entry, bytecode.names.length);
  };
}

/** Encodes the argument that `readPattern` in core/lib/bytes/kernels/parsers.as describes. */
function compilePattern(pattern: string): KernelParser | undefined {
  // The first step has only the leading literal.
  const steps = [{ isNamed: false, literal: NO_BYTES }];
  for (const part of parsePatternParts(pattern)) {
    if (part.kind === "literal") steps.at(-1)!.literal = part.bytes;
    else steps.push({ isNamed: part.name !== undefined, literal: NO_BYTES });
  }
  // Nothing after the last name can change the labels.
  steps.length = Math.max(1, steps.findLastIndex(({ isNamed }) => isNamed) + 1);
  const table = new Int32Array(3 * steps.length);
  const size = steps.reduce((sum, { literal }) => sum + literal.length, table.byteLength);
  if (size > MAX_ARGUMENT_BYTES) return undefined;
  const bytes = new Uint8Array(size);
  let offset = table.byteLength;
  for (const [index, { isNamed, literal }] of steps.entries()) {
    table.set([offset, literal.length, Number(isNamed)], 3 * index);
    bytes.set(literal, offset);
    offset += literal.length;
  }
  bytes.set(new Uint8Array(table.buffer));
  return ({ argument, functions, rows }) => {
    argument.set(bytes);
    functions.readPattern(rows, steps.length - 1);
  };
}
