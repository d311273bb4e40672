/**
 * Converts a pattern expression such as `<ip> - <_>` to a list of captures and UTF-8 literals, for
 * the `pattern` stage and the `|>` filter.
 */

import { utf8 } from "../../lib/bytes/text.ts";
import { captureName, splitPattern } from "../syntax/pattern-text.ts";

export type PatternPart =
  | { readonly kind: "literal"; readonly bytes: Uint8Array }
  /** `name` is undefined for the wildcard `<_>`. */
  | { readonly kind: "capture"; readonly name: string | undefined };

export function parsePatternParts(pattern: string): PatternPart[] {
  return splitPattern(pattern).map((text) => {
    const name = captureName(text);
    if (name === undefined) return { kind: "literal", bytes: utf8(text) };
    return { kind: "capture", name: name === "_" ? undefined : name };
  });
}
