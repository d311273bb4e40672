/** A server without lines: one click sends the first, and what stands below sends the user's own. */

import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { findOlderLines } from "../state/emptiness.ts";
import { sendFirstLine, waysToSend } from "../state/first-line.ts";
import { labelNames } from "../state/label-names.ts";
import { isSeveral, may, session } from "../state/session.ts";
import { setQuery, setRange } from "../state/steps.ts";
import { boundsOf, nowNs, range } from "../state/time-range.ts";
import { exactText } from "../text/times.ts";
import { Button, Choice } from "../view/controls.tsx";
import { useAnswer } from "../view/use-answer.ts";
import { Snippet } from "./pieces.tsx";

const LOOK_MS = 2000;

export function FirstUse() {
  const looksBack = useSignal(false);
  useEffect(() => {
    const ended = new AbortController();
    const timer = setInterval(() => lookForLines(ended.signal).catch(() => {}), LOOK_MS);
    return () => {
      clearInterval(timer);
      ended.abort();
    };
  }, []);
  return (
    <>
      <h2>No lines yet</h2>
      <p class="soft">
        This server is ready and has no lines of the last 30 days. Send it one, and it shows up
        here.
      </p>
      <TestLine />
      {looksBack.value ? (
        <OlderLines />
      ) : (
        <Button kind="link" act={() => (looksBack.value = true)}>
          Find older lines
        </Button>
      )}
      <h3>Send your own</h3>
      <WaysToSend />
    </>
  );
}

export function TestLine() {
  if (isSeveral() || !may("write"))
    return <p class="soft">A test line needs one tenant, and the right to write to it.</p>;
  return (
    <Button kind="main" icon="play" act={sendFirstLine}>
      Send a test line
    </Button>
  );
}

export function WaysToSend() {
  const ways = waysToSend();
  const chosen = useSignal(ways[0]!.name);
  return (
    <>
      <Choice name="Ways to send lines" of={chosen} among={ways.map(({ name }) => name)} />
      <Snippet {...ways.find(({ name }) => name === chosen.value)!} />
      {session.value?.name && (
        <small>This server wants a sign-in: give the sender its credentials too.</small>
      )}
    </>
  );
}

async function lookForLines(signal: AbortSignal): Promise<void> {
  if (document.hidden) return;
  const names = await labelNames(boundsOf({ from: "now-30d", to: "now" }, nowNs()), signal);
  if (names.length > 0) setQuery("");
}

/** Mounted on request, since it may take hundreds of index queries. */
function OlderLines() {
  const month = useSignal("");
  const { isFresh, value, problem } = useAnswer(async (signal) => {
    const found = await findOlderLines(
      (time) => (month.value = exactText(time).slice(0, 7)),
      signal,
    );
    if (found) setRange(range(found));
    return found;
  }, []);
  return (
    <p class="soft">
      {problem ??
        (isFresh && !value ? "No lines since the year 2000." : `Searching ${month.value} …`)}
    </p>
  );
}
