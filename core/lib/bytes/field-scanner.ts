/**
 * The TypeScript side of the JSON and logfmt scanners (kernels/json.as and logfmt.as), which both
 * indexing and queries use. A scanner asks a `KeySelector` about each key that is new to it, and then
 * reports only the members that were asked for.
 *
 * A line is left to the LogQL stages if it is nested more than 32 deep, has more than 1,024 members
 * to report, or has a key of more than 256 bytes that must be looked up.
 */
import { startKernel } from "./wasm-kernel.ts";

/** The types of a member. A scalar is a number or a boolean. In logfmt, null is an empty value. */
export const MEMBER = { string: 0, scalar: 1, null: 2, object: 3, array: 4 } as const;

/** What to do with a key (its action) is a sum of these, and of an ID shifted by ID_SHIFT. */
export const ACTION = {
  skip: 0,
  reportStrings: 1 << MEMBER.string,
  reportValues: (1 << MEMBER.string) | (1 << MEMBER.scalar),
  reportAll: 0b11111,
  enterObject: 1 << 5,
  enterArray: 1 << 6,
  /** Stands alone, and makes the line IRREGULAR. */
  reject: -1,
} as const;
export const ID_SHIFT = 8;
export const TYPE_MASK = 0b111;

/** A member is its key's shifted ID plus its type, the start of its value, and the flagged end. */
export const MEMBER_WORDS = 3;
export const HAS_ESCAPES = 1 << 30;
/** The value has an invalid escape, or in logfmt, its key comes again as a bare word. */
export const IS_IRREGULAR = 1 << 28;
export const ADDRESS_MASK = IS_IRREGULAR - 1;

/** The outcome for a line that is left to the stages. */
export const IRREGULAR = 11;

export interface KeySelector {
  /** From `createCallerId`. The scanner caches the actions under it. */
  readonly callerId: number;
  /**
   * Returns the action for a raw key or an array index. `parent` is the ID of the enclosing key. It
   * may be asked again, and the bytes are valid only during the call.
   */
  selectKey(key: Uint8Array | number, parent: number | undefined): number;
}

let lastCallerId = 0;

/** The numbers repeat only long after the scanners have cleared their caches. */
export function createCallerId(): number {
  lastCallerId = (lastCallerId % 2 ** 30) + 1;
  return -lastCallerId;
}

export interface ScannerModule {
  readonly exports: WebAssembly.Exports;
  /** Calls `scan`, during which the two scanners ask these selectors. */
  withSelectors(json: KeySelector, logfmt: KeySelector, scan: () => void): void;
}

/** Starts a module that contains the scanners. Returns undefined if the runtime cannot. */
export function startScanners(base64: string): ScannerModule | undefined {
  let selectors: readonly KeySelector[] = [];
  const resolveKey = (format: number, parent: number, start: number, end: number): number =>
    selectors[format]!.selectKey(
      start < 0 ? end : memory.subarray(start, end),
      parent < 0 ? undefined : parent >> ID_SHIFT,
    );
  const exports = startKernel(base64, { env: { resolveKey } });
  if (exports === undefined) return undefined;
  const memory = new Uint8Array((exports["memory"] as WebAssembly.Memory).buffer);
  return {
    exports,
    withSelectors(json, logfmt, scan) {
      selectors = [json, logfmt];
      scan();
      selectors = [];
    },
  };
}
