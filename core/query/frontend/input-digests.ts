/**
 * Keeps the frontend's caches from hiding late lines. Each entry records a digest of the inputs of
 * its time range (see ../engine/metadata/input-digests.ts), and is served only if a querier reports
 * the same digest now. The digest is taken before the result is computed, so a line that arrives in
 * between makes the entry invalid.
 */
import { printMatchers } from "../../lib/labels/matcher.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import type { Matcher } from "../../model/matcher.ts";
import type { DigestWindows, IndexStats, StatsRequest } from "../../ports/query-service.ts";
import { floorTo } from "../engine/plan/steps.ts";
import { API, type QuerierApi, type RequestContext } from "./querier-api.ts";

/** Stands for the digests of Loki's queriers, which report none. */
export const UNVALIDATED = "unvalidated";

/** Streams that a result reads, from its start plus `startOffset` to its end plus `endOffset`. */
export interface InputSelector {
  readonly matchers: readonly Matcher[];
  readonly startOffset: bigint;
  readonly endOffset: bigint;
}

/**
 * Returns the digest of each split, or "" if it must not be cached. The splits ascend and include
 * their ends. None crosses a multiple of `size`, unless there is only one.
 */
export async function fetchInputDigests(
  splits: readonly { readonly start: bigint; readonly end: bigint }[],
  { size, selectors }: { readonly size: bigint; readonly selectors: readonly InputSelector[] },
  api: QuerierApi,
  context: RequestContext,
): Promise<string[]> {
  if (splits.length === 0) return [];
  const { start } = splits[0]!;
  const { end } = splits.at(-1)!;
  const step = splits.length === 1 ? end - start + 1n : size;
  const first = splits.length === 1 ? start : floorTo(start, size);
  const findWindow = (time: bigint) => Number((time - first) / step);
  const responses: IndexStats[] = [];
  try {
    for (const { matchers, startOffset, endOffset } of selectors) {
      const length = step + endOffset - startOffset;
      const windows = { first: first + startOffset, step, length, count: findWindow(end) + 1 };
      const request = { matchers, start: start + startOffset, end: end + endOffset };
      responses.push(await requestDigests(request, windows, api, context));
    }
  } catch (error) {
    // The whole range may exceed a limit that no split does. Any other cause fails the splits too.
    if (error instanceof BadRequest || error instanceof Unavailable) return splits.map(() => "");
    throw error;
  }
  return splits.map((split) => {
    const parts = responses.map(({ digests }) => digests?.[findWindow(split.start)] ?? UNVALIDATED);
    return parts.includes("") ? "" : `[${parts}]`;
  });
}

/** The request extends `index/stats`, so that a querier which does not know it still responds. */
export function requestDigests(
  { matchers, start, end }: StatsRequest,
  { first, step, length, count }: DigestWindows,
  api: QuerierApi,
  context: RequestContext,
): Promise<IndexStats> {
  const digests = [first, step, length, count].join();
  return api.get(
    `${API}/index/stats`,
    { query: printMatchers(matchers), start, end, digests },
    context,
  );
}
