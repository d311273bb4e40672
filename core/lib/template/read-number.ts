/** Numbers and characters as templates write them: `42`, `0x1F`, `1e3`, `'a'`. */
import { parseGoFloat } from "../go/float.ts";
import { parseGoInt } from "../go/integer.ts";
import { quote } from "../go/quote.ts";
import { unquoteChar } from "../go/unquote.ts";
import type { ItemReader } from "./item-reader.ts";
import type { Item } from "./lex.ts";
import type { NumberNode } from "./nodes.ts";

/** Throws TemplateError for an invalid number. */
export function readNumber({ kind, pos, text }: Item, items: ItemReader): NumberNode {
  if (kind === "charConstant") {
    const rune = unquoteChar(text);
    if (rune === undefined) throw items.error(`malformed character constant: ${text}`);
    return { kind: "number", pos, text, int: BigInt(rune), float: rune, isFloat: false };
  }
  const isHex = /^[+-]?0[xX]/.test(text) && !/[pP]/.test(text);
  const isFloat = !isHex && /[.eEpP]/.test(text);
  const int = isFloat ? undefined : parseGoInt(text);
  const float = int === undefined ? parseGoFloat(text) : Number(int);
  if (float === undefined) throw items.error(`illegal number syntax: ${quote(text)}`);
  if (int === undefined && !isFloat) throw items.error(`integer overflow: ${quote(text)}`);
  return { kind: "number", pos, text, int: int ?? toExactInt(float), float, isFloat };
}

/** An integral float can also be used as an int. */
function toExactInt(float: number): bigint | undefined {
  return Number.isInteger(float) && Math.abs(float) < 2 ** 63 ? BigInt(float) : undefined;
}
