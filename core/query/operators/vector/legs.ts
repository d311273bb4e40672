/** Makes one error of two where both sides of a binary operation fail. */

import { MatchError } from "./match-error.ts";
import type { Sides } from "./matching.ts";
import type { SeriesBatches } from "./series.ts";

/** Loki names the failures of both legs. So when the one that is read first fails, the other is read as well. */
export function failingTogether({ left, right }: Sides): Sides {
  const begun = new Set<SeriesBatches>();
  async function* leg(own: SeriesBatches, other: SeriesBatches): SeriesBatches & AsyncGenerator {
    begun.add(own);
    try {
      yield* own;
    } catch (error) {
      if (!(error instanceof MatchError) || begun.has(other)) throw error;
      const second = await failureOf(other);
      if (second === undefined) throw error;
      const [first, last] = own === left ? [error, second] : [second, error];
      throw new MatchError(`2 errors: ${first.message}; ${last.message}`);
    }
  }
  return { left: leg(left, right), right: leg(right, left) };
}

async function failureOf(batches: SeriesBatches): Promise<MatchError | undefined> {
  try {
    for await (const _ of batches);
    return undefined;
  } catch (error) {
    if (error instanceof MatchError) return error;
    throw error;
  }
}
