/**
 * Finds the lines of a log file that may pass a query's line filters, without splitting the text
 * into lines. It searches a whole buffer for required literals or a regex, and extends each hit to
 * the surrounding newlines. The resulting candidate lines must still be checked by the query's
 * pipeline.
 */

import type { LineBounds } from "../../../analysis/logfile/line-splitter.ts";
import { decodeLatin1, searchBytes } from "../../../lib/bytes/search.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import { type BytePattern, compileBytePattern } from "../../../lib/regex/byte-pattern.ts";
import type { LineSearch, LiteralSet } from "../plan/predicate.ts";

/** Fills `bounds` with the start and end offsets of the candidate lines in `text`, in order. */
export type Prefilter = (text: Uint8Array, bounds: LineBounds) => void;

const NEWLINE = 10;
/** The maximum number of literals in a prefilter, since each needs its own pass over the text. */
const MAX_LITERALS = 8;

/** Finding and testing a candidate costs as much as running a regex over this many bytes. */
const CANDIDATE_COST_BYTES = 512;
/**
 * When the literals match too many lines, the regex is used for this many buffers before the
 * literals are tried again.
 */
const REGEX_FALLBACK_BUFFERS = 32;

/**
 * Builds a prefilter from the first usable set of literals and the first usable regex. Returns
 * undefined if there is neither.
 */
export function compilePrefilter(searches: readonly LineSearch[]): Prefilter | undefined {
  let byLiterals: Prefilter | undefined;
  let byRegex: Prefilter | undefined;
  for (const planned of searches) {
    if (planned.kind === "regex") {
      const pattern = byRegex ? undefined : compileBytePattern(planned.pattern);
      if (pattern) byRegex = createRegexPrefilter(pattern);
      continue;
    }
    const { literals } = planned;
    if (literals.length > 0 && literals.length <= MAX_LITERALS && !literals.some(isUnsearchable))
      byLiterals ??= createLiteralPrefilter(literals);
  }
  return byLiterals && byRegex ? preferLiterals(byLiterals, byRegex) : (byLiterals ?? byRegex);
}

/**
 * Searches by literals, which is usually faster, and switches to the regex while they match too
 * many lines. For example, `took=` occurs in far more lines than `took=\d{5}`.
 */
function preferLiterals(byLiterals: Prefilter, byRegex: Prefilter): Prefilter {
  let regexBuffersLeft = 0;
  return (text, bounds) => {
    if (regexBuffersLeft-- > 0) return byRegex(text, bounds);
    byLiterals(text, bounds);
    regexBuffersLeft = hasManyCandidates(text, bounds) ? REGEX_FALLBACK_BUFFERS : 0;
  };
}

/** Whether testing the candidates would cost more than running a regex over the whole text. */
export function hasManyCandidates(text: Uint8Array, bounds: LineBounds): boolean {
  return bounds.count * CANDIDATE_COST_BYTES > text.length;
}

function createLiteralPrefilter(texts: LiteralSet): Prefilter {
  const needles = texts.map(utf8);
  return (text, bounds) => {
    bounds.count = 0;
    // The next occurrence of each literal, or -1 if it has no more.
    const nextOffsets = needles.map((needle) => searchBytes(text, needle, 0));
    for (;;) {
      let hit = -1;
      for (const offset of nextOffsets) if (offset >= 0 && (hit < 0 || offset < hit)) hit = offset;
      if (hit < 0) return;
      const lineEnd = addLineAt(text, hit, bounds);
      // Skip further hits in the same line, so that the line is added only once.
      for (let index = 0; index < nextOffsets.length; index++) {
        const cachedOffset = nextOffsets[index]!;
        if (cachedOffset >= 0 && cachedOffset <= lineEnd)
          nextOffsets[index] = searchBytes(text, needles[index]!, lineEnd);
      }
    }
  };
}

/**
 * Text is decoded in windows of this size, since larger strings would need fresh memory each time.
 */
const WINDOW_CHARS = 1 << 16;

/**
 * Searches with a native regex. A line too long to search safely is accepted as a candidate without
 * a search.
 */
function createRegexPrefilter({ source, maxLineBytes }: BytePattern): Prefilter {
  const regex = new RegExp(source, "gm");
  return (text, bounds) => {
    bounds.count = 0;
    for (let from = 0; from < text.length;) {
      // Extend the window to the end of a line, or to the end of the text if no newline follows.
      const end = text.indexOf(NEWLINE, from + WINDOW_CHARS) + 1 || text.length;
      const window = text.subarray(from, end);
      const longLine = findLongLine(window, maxLineBytes);
      const chars = decodeLatin1(window.subarray(0, longLine));
      regex.lastIndex = 0;
      // A match is never empty and never spans a newline, so its last byte is in the line.
      while (regex.test(chars))
        regex.lastIndex = addLineAt(text, from + regex.lastIndex - 1, bounds) - from;
      from = longLine === undefined ? end : addLineAt(text, from + longLine, bounds) + 1;
    }
  };
}

/**
 * Adds the line that contains the given byte offset to `bounds`, and returns the line's end offset.
 */
function addLineAt(text: Uint8Array, position: number, bounds: LineBounds): number {
  const start = position === 0 ? 0 : text.lastIndexOf(NEWLINE, position - 1) + 1;
  const newline = text.indexOf(NEWLINE, position);
  const lineEnd = newline < 0 ? text.length : newline;
  bounds.add(text, start, lineEnd);
  return lineEnd;
}

/**
 * Returns the start of the first line that may be over `maxBytes`. It looks for a stretch of half
 * that size without a newline, which is cheaper than measuring every line.
 */
function findLongLine(text: Uint8Array, maxBytes: number): number | undefined {
  const step = Math.max(1, maxBytes >> 1);
  for (let position = 0; position + step <= text.length; position += step) {
    const newline = text.indexOf(NEWLINE, position);
    if (newline < 0 || newline >= position + step) return text.lastIndexOf(NEWLINE, position) + 1;
  }
  return undefined;
}

/** A literal with a newline matches no line, and an empty one matches all. */
function isUnsearchable(text: string): boolean {
  return text === "" || text.includes("\n");
}
