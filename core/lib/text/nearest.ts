/** Finds the known name that is nearest to a mistyped one. */

/**
 * Returns the candidate with the smallest edit distance, or undefined if more than a third of the
 * letters would have to change.
 */
export function nearest(name: string, candidates: Iterable<string>): string | undefined {
  const normalized = normalize(name);
  let best: string | undefined;
  // Start one above the largest accepted distance. Even a very short name may have one edit.
  let bestDistance = Math.floor(Math.max(normalized.length, 3) / 3) + 1;
  for (const candidate of candidates) {
    const distance = editDistance(normalized, normalize(candidate), bestDistance);
    if (distance >= bestDistance) continue;
    best = candidate;
    bestDistance = distance;
  }
  return best;
}

/** Differences in case, and between dash and underscore, are ignored. */
function normalize(name: string): string {
  return name.toLowerCase().replaceAll("-", "_");
}

/**
 * Counts the insertions, deletions, substitutions and transpositions between two strings. Returns
 * `max` as soon as the distance is known to be at least that.
 */
function editDistance(left: string, right: string, max: number): number {
  if (Math.abs(left.length - right.length) >= max) return max;
  // Cell j of row i is the distance between the first i characters of `left` and the first j of
  // `right`.
  let rowBeforePrevious: number[] = [];
  let previousRow = Array.from({ length: right.length + 1 }, (_, index) => index);
  for (let i = 1; i <= left.length; i++) {
    const row = [i];
    for (let j = 1; j <= right.length; j++) {
      const substitution = previousRow[j - 1]! + (left[i - 1] === right[j - 1] ? 0 : 1);
      row[j] = Math.min(substitution, previousRow[j]! + 1, row[j - 1]! + 1);
      const swapped = left[i - 1] === right[j - 2] && left[i - 2] === right[j - 1];
      if (i > 1 && j > 1 && swapped) row[j] = Math.min(row[j]!, rowBeforePrevious[j - 2]! + 1);
    }
    if (Math.min(...row) >= max) return max;
    rowBeforePrevious = previousRow;
    previousRow = row;
  }
  return previousRow[right.length]!;
}

/** Flag names that other programs use, with the flags of lokits that may be meant. */
const FLAG_SYNONYMS: ReadonlyMap<string, readonly string[]> = new Map([
  ["port", ["listen", "addr"]],
  ["host", ["listen", "addr"]],
  ["bind", ["listen"]],
  ["addr", ["listen"]],
  ["address", ["listen", "addr"]],
  ["url", ["addr"]],
  ["server", ["addr"]],
  ["bucket", ["store"]],
  ["tenant", ["org-id"]],
  ["start", ["from"]],
  ["end", ["to"]],
  ["until", ["to"]],
]);

/** Like `nearest`, but also knows synonyms, and parts of a name: `config` for `config.file`. */
export function nearestFlag(name: string, flags: readonly string[]): string | undefined {
  const synonym = FLAG_SYNONYMS.get(name)?.find((flag) => flags.includes(flag));
  const longerFlags = flags.filter((flag) => flag.split(/[.-]/).includes(name));
  return synonym ?? nearest(name, flags) ?? longerFlags.sort((a, b) => a.length - b.length)[0];
}
