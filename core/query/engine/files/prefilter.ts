/** Finds the lines that may pass a query's line filters, without splitting the text into lines. */

import type { LineBounds } from "../../../analysis/logfile/line-splitter.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import { type BytePattern, bytePattern } from "../../../lib/regex/byte-pattern.ts";
import { simplifyRegex } from "../../../lib/regex/simplify.ts";
import type { LineFilterStage, Stage } from "../../../logql/syntax/ast-stages.ts";
import type { ByteSearch } from "../../../ports/byte-search.ts";
import type { PipelineContext } from "../operators/pipeline.ts";
import { type LiteralSet, linePredicate, requiredLiterals } from "../plan/predicate.ts";
import { splitLineFilters } from "../plan/rewrite.ts";

/** Replaces `bounds` with the candidate lines, in order. False if every line is a candidate. */
type Prefilter = (text: Uint8Array, bounds: LineBounds) => boolean;

const NEWLINE = 10;
/** Each literal needs a separate search. */
const NEEDLES_MAX = 8;

/** Returns undefined if the filters allow no prefiltering. */
export function compilePrefilter(stages: readonly Stage[], context: PipelineContext) {
  const { filters } = splitLineFilters(stages);
  const pattern = filters.flatMap((filter) => toBytePattern(filter) ?? [])[0];
  const texts = filters.filter((filter) => toBytePattern(filter) === undefined);
  const [best] = requiredLiterals(linePredicate(texts))
    .filter(
      (literals) =>
        literals.length > 0 && literals.length <= NEEDLES_MAX && !literals.some(isUseless),
    )
    .sort((a, b) => a.length - b.length || shortest(b) - shortest(a));
  if (best !== undefined) return createLiteralPrefilter(best, context.search);
  return pattern === undefined ? undefined : createRegexPrefilter(pattern, context);
}

/** Returns the byte pattern of a regex filter that does not reduce to literals. */
function toBytePattern({ op, match, ip, or }: LineFilterStage): BytePattern | undefined {
  if (op !== "|~" || ip || or.length > 0) return undefined;
  const filters = simplifyRegex(match, "line");
  const isText = filters.every((filter) => filter.kind === "contains" && !filter.fold);
  return isText ? undefined : bytePattern(match);
}

function createLiteralPrefilter(texts: LiteralSet, search: ByteSearch): Prefilter {
  const needles = texts.map(utf8);
  return (text, bounds) => {
    bounds.count = 0;
    const next = needles.map((needle) => search.indexOf(text, needle, 0));
    for (;;) {
      let hit = -1;
      for (const offset of next) if (offset >= 0 && (hit < 0 || offset < hit)) hit = offset;
      if (hit < 0) return true;
      const stop = addLineAt(text, hit, bounds);
      for (let index = 0; index < next.length; index++) {
        const known = next[index]!;
        if (known >= 0 && known <= stop) next[index] = search.indexOf(text, needles[index]!, stop);
      }
    }
  };
}

/**
 * Text is decoded in windows of this size, since larger strings would need fresh memory each time.
 */
const WINDOW_CHARS = 1 << 16;
/** The regex prefilter is disabled once it takes more than this many milliseconds per MiB. */
const SLOW_MS = 100;

function createRegexPrefilter(
  { source, lineBytesMax }: BytePattern,
  { search, clock }: PipelineContext,
): Prefilter | undefined {
  const { latin1 } = search;
  if (latin1 === undefined) return undefined;
  const regex = new RegExp(source, "gm");
  let isSlow = false;
  return (text, bounds) => {
    if (isSlow || hasLongLine(text, lineBytesMax)) return false;
    const startMs = clock.ticksMs();
    bounds.count = 0;
    for (let from = 0; from < text.length; ) {
      const end =
        text.indexOf(NEWLINE, Math.min(text.length, from + WINDOW_CHARS)) + 1 || text.length;
      const chars = latin1(text.subarray(from, end));
      regex.lastIndex = 0;
      // A match is never empty and never spans a newline, so its last byte is in the line.
      while (regex.test(chars))
        regex.lastIndex = addLineAt(text, from + regex.lastIndex - 1, bounds) - from;
      from = end;
    }
    isSlow = (clock.ticksMs() - startMs) * (1 << 20) > SLOW_MS * Math.max(text.length, 1 << 20);
    return true;
  };
}

/** Adds the line that contains `at` and returns its end. */
function addLineAt(text: Uint8Array, at: number, bounds: LineBounds): number {
  const start = at === 0 ? 0 : text.lastIndexOf(NEWLINE, at - 1) + 1;
  const newline = text.indexOf(NEWLINE, at);
  const stop = newline < 0 ? text.length : newline;
  bounds.add(text, start, stop);
  return stop;
}

/**
 * Conservatively checks for a line over `maxBytes`, by looking for a window of half that size
 * without a newline.
 */
function hasLongLine(text: Uint8Array, maxBytes: number): boolean {
  const step = Math.max(1, maxBytes >> 1);
  for (let at = 0; at + step <= text.length; at += step) {
    const newline = text.indexOf(NEWLINE, at);
    if (newline < 0 || newline >= at + step) return true;
  }
  return false;
}

/** A literal with a newline matches no line, and an empty one matches all. */
function isUseless(text: string): boolean {
  return text === "" || text.includes("\n");
}

function shortest(texts: LiteralSet): number {
  return Math.min(...texts.map(({ length }) => length));
}
