/**
 * Reads the skeletons that the kernels of core/lib/bytes/kernels/parsers.as make of lines. A
 * skeleton tells which fields a line has, in the form of the shapes that index segments store.
 *
 *     json      {"a":{"b":1},"c":"x"}     {"a"{"b"v}"c"s}
 *     logfmt    a=1 b= word               a=b"␠
 *     pattern   three captures            the byte 3; so for regexp
 *
 * In JSON, a value becomes `s` (string), `v` (number or boolean), `n` (null) or `a` (an array that
 * was skipped), and `}` also closes arrays. A line that is no object has only `[`, `"` or `?`. In
 * logfmt, a quote marks an empty value, and a final space a line with more than pairs.
 */

import { toDataView } from "../../../../lib/bytes/copy.ts";
import {
  CLOSE_OBJECT,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
  quoteOffset,
  stringEnd,
} from "../../../../logql/stages/json-scan.ts";
import { unescapeText } from "../../../../logql/stages/json-unescape.ts";
import { decodeLogfmtKey } from "../../../../logql/stages/logfmt.ts";
import type { PathStep } from "../../../../logql/stages/path-parser.ts";
import { nestedLabelName } from "../../../../logql/stages/sanitize.ts";
import {
  FIRST_VALUE,
  type JsonField,
  type JsonShape,
  type LogfmtShape,
} from "../../../../ports/chunk-index.ts";
import { Interner } from "../../../../storage/segment/interner.ts";
import { type CaptureShape, EMPTY_VALUE, type PackedShape } from "../columns/parsers.ts";
import type { GrowingColumn } from "./extracted-columns.ts";

/** The parsers, with the options that change their skeletons. */
export type LineFormat =
  | { readonly kind: "json"; readonly entersArrays: boolean }
  | { readonly kind: "logfmt"; readonly readsBareKeys: boolean }
  | { readonly kind: "pattern" | "regexp"; readonly pattern: string; readonly names: string[] };

/** The `column` of a field is its slot: the number of its value among those of the line. */
export interface Skeleton {
  readonly shape: PackedShape | LogfmtShape | CaptureShape;
  /** By slot, the label name that the parser derives from the key. */
  readonly labels: readonly string[];
  /** By slot, the name of the column. It is that of the label, unless the line repeats it. */
  readonly columns: readonly string[];
}

const EQUALS = 0x3d;
const SPACE = 0x20;
const VALUE_TYPES: Readonly<Record<string, JsonField["type"]>> = {
  s: "scalar",
  v: "scalar",
  n: "null",
  a: "array",
};
const LINE_STARTS: Readonly<Record<number, JsonShape["start"]>> = {
  [OPEN_OBJECT]: "object",
  [OPEN_ARRAY]: "array",
  [QUOTE]: "string",
};
/** Longer skeletons are not worth reading for a few lines, and would grow quadratically with depth. */
export const MAX_SKELETON_BYTES = 16 << 10;

/** The skeletons that a reader remembers. It forgets all when it has more. */
const MAX_KNOWN_BYTES = 256 << 10;

/** Reads each distinct skeleton of a format once, whichever columns it occurs in. */
export class SkeletonReader {
  readonly #format: LineFormat;
  #known = new Interner();
  #skeletons: (Skeleton | undefined)[] = [];

  constructor(format: LineFormat) {
    this.#format = format;
  }

  /** Returns undefined for a reserved code, and if only the stages can handle one of the keys. */
  read(column: GrowingColumn, code: number): Skeleton | undefined {
    if (code < FIRST_VALUE) return undefined;
    if (this.#known.bytes.length > MAX_KNOWN_BYTES) {
      this.#known = new Interner();
      this.#skeletons = [];
    }
    const bytes = column.getValue(code);
    const id = this.#known.intern(toDataView(bytes), 0, bytes.length, 0);
    if (id === this.#skeletons.length) this.#skeletons.push(readSkeleton(this.#format, bytes));
    return this.#skeletons[id];
  }
}

function readSkeleton(format: LineFormat, bytes: Uint8Array): Skeleton | undefined {
  const labels: string[] = [];
  let shape: Skeleton["shape"] | undefined;
  if (format.kind === "json") shape = readJson(bytes, labels);
  else if (format.kind === "logfmt") shape = readLogfmt(bytes, labels);
  else {
    labels.push(...format.names.slice(0, bytes[0]));
    shape = { fields: labels.map((name, column) => ({ name, column })) };
  }
  const counts = new Map<string, number>();
  const columns = labels.map((label) => {
    const count = counts.get(label) ?? 0;
    counts.set(label, count + 1);
    return count === 0 ? label : `${label}#${count}`;
  });
  return shape && { shape, labels, columns };
}

interface Container {
  readonly path: readonly PathStep[];
  readonly label: string;
  /** In an array, the index of the next element. */
  nextIndex: number | undefined;
}

function readJson(bytes: Uint8Array, labels: string[]): PackedShape | undefined {
  const start = bytes.length === 0 ? "empty" : (LINE_STARTS[bytes[0]!] ?? "other");
  const fields: JsonField<PathStep>[] = [];
  const strings: PackedShape["strings"][number][] = [];
  const containers: Container[] = [{ path: [], label: "", nextIndex: undefined }];
  for (let offset = 1; offset < bytes.length; offset++) {
    if (bytes[offset] === CLOSE_OBJECT) {
      containers.pop();
      continue;
    }
    const container = containers.at(-1)!;
    let key: PathStep;
    if (container.nextIndex === undefined) {
      const closing = quoteOffset(stringEnd(bytes, offset + 1, bytes.length));
      key = unescapeText(bytes, offset + 1, closing)!;
      // U+FFFD may stand for any invalid byte, so such a key has no exact path.
      if (key.includes("\ufffd")) return undefined;
      offset = closing + 1;
    } else key = container.nextIndex++;
    const path = [...container.path, key];
    const label = nestedLabelName(container.label, `${key}`);
    const marker = String.fromCharCode(bytes[offset]!);
    const type = VALUE_TYPES[marker] ?? "object";
    const column = type === "scalar" ? labels.push(label) - 1 : -1;
    fields.push({ path, type, column });
    if (type === "object")
      containers.push({ path, label, nextIndex: marker === "[" ? 0 : undefined });
    else if (marker === "s" && path.length === 1) strings.push({ key: `${key}`, column });
  }
  return { start, fields, error: undefined, strings };
}

function readLogfmt(bytes: Uint8Array, labels: string[]): LogfmtShape | undefined {
  const fields: LogfmtShape["fields"][number][] = [];
  let keyStart = 0;
  for (let offset = 0; offset < bytes.length; offset++) {
    if (bytes[offset] !== EQUALS && bytes[offset] !== QUOTE) continue;
    const { name, isInvalid } = decodeLogfmtKey(bytes.subarray(keyStart, offset));
    if (isInvalid || name === "") return undefined;
    fields.push({ name, column: bytes[offset] === EQUALS ? labels.push(name) - 1 : EMPTY_VALUE });
    keyStart = offset + 1;
  }
  return { fields, isLoose: bytes.at(-1) === SPACE };
}
