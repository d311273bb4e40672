/** Compiles the parser of a line format into a call of its kernel. */
import {
  type ExtractKernel,
  MAX_ARGUMENT_BYTES,
  MAX_CAPTURES,
} from "../../../../lib/bytes/extract-kernel.ts";
import { Memo } from "../../../../lib/cache/cache.ts";
import { compileBytecode } from "../../../../lib/regex/bytecode.ts";
import { parseRegex } from "../../../../lib/regex/parse.ts";
import { parsePatternParts } from "../../../../logql/stages/pattern-parts.ts";
import type { LineFormat } from "./skeletons.ts";

/** Parses the lines in the kernel's window. */
type KernelParser = (kernel: ExtractKernel) => void;

const NO_BYTES: Uint8Array = new Uint8Array(0);
/** Every task of a query, and every refresh, has the same patterns. */
const compiled = new Memo<{ readonly parser: KernelParser | undefined }>(32);

/** Returns undefined if the kernel cannot run the pattern. */
export function compileKernelParser(format: LineFormat): KernelParser | undefined {
  if (format.kind === "json")
    return ({ functions, rows }) => functions.readJson(rows, format.entersArrays);
  if (format.kind === "logfmt")
    return ({ functions, rows }) => functions.readLogfmt(rows, format.readsBareKeys);
  const { kind, pattern, names } = format;
  if (names.length > MAX_CAPTURES || pattern.length > MAX_ARGUMENT_BYTES) return undefined;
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
