/** Finds the names in the server's list of fields that the logfmt parser took from prose. */
import { isProsePair } from "../../../core/analysis/patterns/prose-pairs.ts";
import { RESERVED } from "../../../core/logql/syntax/tokens.ts";
import { fetchLines } from "./fetch-lines.ts";
import type { TimeBounds } from "./time-range.ts";

const MAX_REQUESTS = 4;
const MAX_NAMES = 50;

/** Judges each name by some lines that have it. `query` has the parsers. */
export async function findProseFields(
  names: readonly string[],
  { query, start, end }: TimeBounds & { readonly query: string },
  signal: AbortSignal,
): Promise<Set<string>> {
  const prose = new Set<string>();
  let open = names.filter((name) => /^[a-z_]\w*$/i.test(name) && !RESERVED.has(name.toLowerCase()));
  for (let count = 0; count < MAX_REQUESTS && open.length > 0; count++) {
    const filter = open
      .slice(0, MAX_NAMES)
      .map((name) => `${name}!=""`)
      .join(" or ");
    const lines = await fetchLines(
      { query: `${query}\n| ${filter}`, start, end, limit: 50 },
      signal,
    );
    if (lines.length === 0) break;
    open = open.filter((name) => {
      const verdicts = lines.flatMap(({ labels: { parsed }, text }) =>
        Object.hasOwn(parsed, name) ? isProsePair(name, parsed[name]!, text) : [],
      );
      if (verdicts.length > 0 && verdicts.every(Boolean)) prose.add(name);
      return verdicts.length === 0;
    });
  }
  return prose;
}
