/** Offers another reading of the search, such as its text in quotes, if that finds further lines. */
import { editSearch, searchInput } from "../state/actions.ts";
import { fetchNewestTimestamp } from "../state/empty-result.ts";
import { activeSearch, lines, searchPhase } from "../state/search.ts";
import { abbreviate } from "../text/escape.ts";
import { Button } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";

/** A hint is not worth a long scan. */
const TIMEOUT_MS = 2000;
const MANY_LINES = 30;

export function SearchHint() {
  const { value: request } = activeSearch;
  const isReady = searchPhase.value === "ready";
  const { value: hint } = useAsync(
    async (cancelled) => {
      const { logql, words } = searchInput.peek();
      if (!isReady || request?.kind !== "lines" || words === "") return undefined;
      const { findWiderReading } = await import("../../../core/logql/search/readings.ts");
      const { compileSearch } = await import("../../../core/logql/search/translate.ts");
      const signal = AbortSignal.any([cancelled, AbortSignal.timeout(TIMEOUT_MS)]);
      const reading = await findWiderReading(
        words,
        async (other) =>
          (await fetchNewestTimestamp(compileSearch({ logql, words: other }), request, signal)) !==
          undefined,
        { skipsUnlikely: lines.peek().length >= MANY_LINES },
      );
      return reading && { ...reading, request };
    },
    [request, isReady],
  );
  if (hint === undefined || hint.request !== request) return null;
  return (
    <p class="warning" role="status">
      Some lines may be missing: {hint.reason}.{" "}
      <Button onClick={() => editSearch(() => ({ words: hint.words }))}>
        Search for {abbreviate(hint.words)}
      </Button>
    </p>
  );
}
