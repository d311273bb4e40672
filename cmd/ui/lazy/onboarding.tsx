/** Onboarding for an empty server: a button that sends a test line, and shipper configurations. */

import { useSignal } from "@preact/signals";
import { setQuery, setRange } from "../state/actions.ts";
import { findOlderLines } from "../state/empty-result.ts";
import { fetchLabelNames } from "../state/label-names.ts";
import { buildShipperSnippets, sendTestLine } from "../state/onboarding.ts";
import { hasAccess, hasMultipleTenants, session } from "../state/session.ts";
import { nowNs, resolveRange, toTimeRange } from "../state/time-range.ts";
import { formatRfc3339 } from "../text/format-time.ts";
import { Button, SegmentedControl } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { useInterval } from "../view/use-interval.ts";
import { Snippet } from "./components.tsx";
import { Sources } from "./sources.tsx";

const POLL_INTERVAL_MS = 2000;

export function FirstUse() {
  const searchesOlder = useSignal(false);
  const refreshCount = useSignal(0);
  const poll = useAsync(
    async (signal) => refreshCount.value > 0 && (await pollForLines(signal)),
    [refreshCount.value],
  );
  useInterval(() => refreshCount.value++, poll.isFresh ? POLL_INTERVAL_MS : 0);
  return (
    <>
      <h2>No lines yet</h2>
      <p class="muted">
        This server is ready and has no logs from the last 30 days. New lines will appear here.
      </p>
      <TestLineButton />
      {searchesOlder.value ? (
        <OlderLines />
      ) : (
        <Button className="link" onClick={() => (searchesOlder.value = true)}>
          Find older lines
        </Button>
      )}
      <h3>Collect this host's logs</h3>
      <Sources refreshCount={refreshCount.value} />
      <h3>Send your logs</h3>
      <ShipperSnippets />
    </>
  );
}

export function TestLineButton() {
  if (hasMultipleTenants())
    return <p class="muted">To send a test line, select a single tenant.</p>;
  if (!hasAccess("write"))
    return (
      <p class="muted">
        To send a test line, you need the permission <code>write</code>.
      </p>
    );
  return (
    <Button className="main" icon="play" onClick={sendTestLine}>
      Send a test line
    </Button>
  );
}

export function ShipperSnippets() {
  const snippets = buildShipperSnippets();
  const selected = useSignal(snippets[0]!.name);
  return (
    <>
      <SegmentedControl
        name="Ways to send lines"
        state={selected}
        options={snippets.map(({ name }) => name)}
      />
      <Snippet {...snippets.find(({ name }) => name === selected.value)!} />
      {session.value?.name && (
        <small>This server requires authentication: add credentials to your log shipper.</small>
      )}
    </>
  );
}

async function pollForLines(signal: AbortSignal): Promise<void> {
  const names = await fetchLabelNames(
    resolveRange({ from: "now-30d", to: "now" }, nowNs()),
    signal,
  );
  // Any label means that logs have arrived. The empty query shows all streams.
  if (names.length > 0) setQuery("");
}

/**
 * Searches backwards in time for any log line. This can take hundreds of index queries, so the
 * component is mounted only when the user asks for it.
 */
function OlderLines() {
  // The month being searched, as YYYY-MM.
  const month = useSignal("");
  const { isFresh, value, errorText } = useAsync(async (signal) => {
    const found = await findOlderLines(
      (time) => (month.value = formatRfc3339(time).slice(0, 7)),
      signal,
    );
    if (found) setRange(toTimeRange(found));
    return found;
  }, []);
  return (
    <p class="muted">
      {errorText ??
        (isFresh && !value ? "No lines since the year 2000." : `Searching ${month.value}…`)}
    </p>
  );
}
