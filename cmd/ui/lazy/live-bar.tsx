/** The status bar of live tail. It owns the tail, which runs while the bar is mounted. */
import { useLayoutEffect, useState } from "preact/hooks";
import { LiveTail } from "../state/live-tail.ts";
import { activeSearch, isPaused } from "../state/search.ts";
import { escapeText } from "../text/escape.ts";
import { formatCount, pluralize } from "../text/format-number.ts";
import { displayRange, displayTime } from "../text/time-zone.ts";
import { Button } from "../view/controls.tsx";

export function LiveBar() {
  const [tail, setTail] = useState<LiveTail>();
  useLayoutEffect(() => {
    const started = activeSearch.value && new LiveTail(activeSearch.value.query);
    setTail(started);
    return () => started?.end();
  }, [activeSearch.value]);
  if (tail === undefined) return null;
  const connectionError = tail.connectionError.value;
  const dropped = tail.dropped.value;
  const completeSince = tail.completeSince.value;
  const paused = isPaused.value;
  const connectedStatus = paused ? "Paused" : "Following";
  return (
    <>
      <section
        class={`card row live${paused || connectionError ? " paused" : ""}`}
        aria-label="Live"
      >
        <b role="status">
          {connectionError ? `Disconnected: ${escapeText(connectionError)}` : connectedStatus}
        </b>
        <span>
          {paused
            ? pluralize(tail.unseenLineCount.value, "new line")
            : `${formatCount(tail.linesPerSecond.value)} lines/s`}
        </span>
        <span class="visually-hidden" role="status">
          {tail.announcement.value}
        </span>
        <div class="row end">
          <Button
            className={paused ? "main" : ""}
            icon={paused ? "play" : "pause"}
            onClick={() => (isPaused.value = !paused)}
          >
            {paused ? "Resume" : "Pause"}
          </Button>
          <Button icon="flag" onClick={() => tail.mark()}>
            Mark
          </Button>
          <Button icon="eraser" onClick={() => tail.clear()}>
            Clear
          </Button>
        </div>
      </section>
      {completeSince && (
        <p class="warning row">
          The connection was lost. Lines that arrived meanwhile are missing if their time is before{" "}
          {displayTime(completeSince)}.
          <Button onClick={() => tail.fetchLateLines()}>Fetch the hour before</Button>
        </p>
      )}
      {dropped && (
        <p class="warning row">
          The server dropped {pluralize(dropped.count, "line")}, {displayRange(dropped)}.
          <Button onClick={() => tail.fetchDropped()}>Fetch them</Button>
        </p>
      )}
    </>
  );
}
