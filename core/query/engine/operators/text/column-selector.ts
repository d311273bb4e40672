/**
 * Tells the JSON and logfmt scanners which keys a parser stage reads, and into which of the kernel's
 * columns. A column is named by what identifies a field for that stage: a label name, or a path.
 */
import { MAX_COLUMNS } from "../../../../lib/bytes/extract-kernel.ts";
import {
  ACTION,
  createCallerId,
  ID_SHIFT,
  type KeySelector,
} from "../../../../lib/bytes/field-scanner.ts";
import { unescapeText } from "../../../../logql/stages/json-unescape.ts";
import { decodeLogfmtKey, mayBeColouredKey } from "../../../../logql/stages/logfmt.ts";
import type { PathStep } from "../../../../logql/stages/path-parser.ts";
import { nestedLabelName, sanitizeName } from "../../../../logql/stages/sanitize.ts";
import { ENTRY_KEY } from "../../../../logql/stages/unpack.ts";
import { ENTRY_COLUMN } from "../columns/parsers.ts";

/** The parsers that use the scanners, with the options that change their columns. */
export type FieldFormat =
  | { readonly kind: "json"; readonly entersArrays: boolean }
  | { readonly kind: "logfmt"; readonly keepsEmpty: boolean; readonly rejectsColours?: true }
  | { readonly kind: "json-paths" | "logfmt-keys" | "unpack" };

/** With more names than this that no query has asked for, they are no longer tracked. */
export const MAX_OTHER_NAMES = 1024;
/** Keeps an action within 31 bits. */
const MAX_CONTAINERS = 1 << 16;

/** The name of a path starts with those of its containers. */
export function getPathName(steps: readonly PathStep[]): string {
  return steps.map((step) => `${JSON.stringify(step)},`).join("");
}

export class ColumnSelector implements KeySelector {
  readonly callerId = createCallerId();
  /** The name of each column. The wanted ones come first. */
  readonly names: string[];
  /** While all fields are taken: those for which no column was left. */
  omitted: Set<string> | undefined;
  readonly #format: FieldFormat;
  readonly #wanted: readonly string[];
  readonly #containers: string[] = [];
  readonly #containerIds = new Map<string, number>();

  constructor(format: FieldFormat, wanted: readonly string[], takesAll: boolean) {
    this.#format = format;
    this.#wanted = wanted;
    this.names = [...wanted];
    if (takesAll && format.kind !== "json-paths") this.omitted = new Set();
  }

  selectKey(key: Uint8Array | number, parent: number | undefined): number {
    const format = this.#format;
    if (this.#containers.length + (this.omitted?.size ?? 0) > MAX_OTHER_NAMES)
      this.omitted = undefined;
    if (format.kind === "logfmt" || format.kind === "logfmt-keys") {
      const { name, isInvalid } = decodeLogfmtKey(key as Uint8Array);
      const skipsEmpty = format.kind === "logfmt" && !format.keepsEmpty;
      const isColoured = "rejectsColours" in format && mayBeColouredKey(name);
      return isInvalid || isColoured
        ? ACTION.reject
        : this.#report(name, skipsEmpty ? ACTION.reportStrings : ACTION.reportAll);
    }
    const step = typeof key === "number" ? key : unescapeText(key, 0, key.length)!;
    if (format.kind === "unpack")
      return this.#report(
        step === ENTRY_KEY ? ENTRY_COLUMN : sanitizeName(`${step}`),
        ACTION.reportStrings,
      );
    const prefix = parent === undefined ? "" : this.#containers[Math.floor(parent / MAX_COLUMNS)]!;
    return format.kind === "json"
      ? this.#selectLabel(nestedLabelName(prefix, `${step}`), format.entersArrays)
      : this.#selectPath(prefix + getPathName([step]));
  }

  #selectLabel(name: string, entersArrays: boolean): number {
    const action = this.#report(name, ACTION.reportValues);
    if (!this.omitted && !this.#wanted.some((wanted) => wanted.startsWith(name))) return action;
    return this.#enter(name, action | ACTION.enterObject | (entersArrays ? ACTION.enterArray : 0));
  }

  #selectPath(name: string): number {
    let action = this.#report(name, ACTION.reportAll);
    for (const wanted of this.#wanted)
      if (wanted.length > name.length && wanted.startsWith(name))
        action |= wanted[name.length] === '"' ? ACTION.enterObject : ACTION.enterArray;
    return action === ACTION.skip ? action : this.#enter(name, action);
  }

  #report(name: string, types: number): number {
    let column = this.names.indexOf(name);
    if (column < 0 && this.omitted !== undefined) {
      if (this.names.length < MAX_COLUMNS) column = this.names.push(name) - 1;
      else this.omitted.add(name);
    }
    return column < 0 ? ACTION.skip : (column << ID_SHIFT) | types;
  }

  #enter(name: string, action: number): number {
    if (this.#containers.length === MAX_CONTAINERS) return ACTION.reject;
    const id = this.#containerIds.getOrInsertComputed(name, () => this.#containers.push(name) - 1);
    return action | ((id * MAX_COLUMNS) << ID_SHIFT);
  }
}
