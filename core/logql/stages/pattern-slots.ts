/**
 * What a `pattern` stage captures of lines of a layout, told without the lines. It goes the way of pattern.ts, and gives up
 * wherever that way could depend on what a slot holds, or on what follows the layout.
 */
import { IS_DELIMITER, type Layout } from "../../model/layout.ts";
import { patternParts } from "./pattern-parts.ts";

/** A layout in a row: its bytes, and `~n` for slot n. */
type Signs = readonly number[];

/** The slots in the captures of these names, ascending. Undefined where lines may fare differently. */
export function slotsCaptured(
  pattern: string,
  layout: Layout,
  names: ReadonlySet<string> | "all",
): number[] | undefined {
  const parts = patternParts(pattern);
  const wanted = parts.map(
    (part) =>
      part.kind === "capture" &&
      part.name !== undefined &&
      (names === "all" || names.has(part.name)),
  );
  const signs = layout.flatMap((bytes, slot) =>
    slot === 0 ? [...bytes] : [~(slot - 1), ...bytes],
  );
  const slots: number[] = [];
  const end = wanted.lastIndexOf(true) + 1;
  for (let index = 0, at = 0; index < end; index++) {
    const part = parts[index]!;
    if (part.kind === "literal") {
      if (matchAt(signs, part.bytes, at) !== "sure") return undefined;
      at += part.bytes.length;
      continue;
    }
    const until = parts[index + 1];
    const found = until?.kind === "literal" ? find(signs, until.bytes, at) : undefined;
    if (found === undefined) return undefined;
    for (; at < found; at++) if (wanted[index] && signs[at]! < 0) slots.push(~signs[at]!);
  }
  return slots;
}

/** Where the literal stands first in every line. */
function find(signs: Signs, literal: Uint8Array, from: number): number | undefined {
  for (let at = from; ; at++) {
    const match = matchAt(signs, literal, at);
    if (match !== "never") return match === "sure" ? at : undefined;
  }
}

/** Whether the literal begins at a sign; at a slot that is anywhere in it. */
function matchAt(signs: Signs, literal: Uint8Array, from: number): "sure" | "maybe" | "never" {
  let isSure = true;
  for (let at = from, index = 0; index < literal.length; at++) {
    const sign = signs[at];
    if (sign === undefined) return "maybe";
    if (sign >= 0) {
      if (sign !== literal[index++]) return "never";
      continue;
    }
    if (IS_DELIMITER[literal[index]!] === 1) return "never";
    while (index < literal.length && IS_DELIMITER[literal[index]!] === 0) index++;
    isSure = false;
  }
  return isSure ? "sure" : "maybe";
}
