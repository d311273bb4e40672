/** A banner on every screen of a read-only server, which cannot see the lines in Loki's memory. */
import { setRange } from "../state/actions.ts";
import { getFlushedHour } from "../state/session.ts";
import { nowNs, resolveRange, toTimeRange } from "../state/time-range.ts";
import { view } from "../state/view.ts";
import { displayTime } from "../text/time-zone.ts";
import { Button } from "../view/controls.tsx";

export function TrialNotice() {
  const flushed = getFlushedHour();
  if (flushed === undefined) return null;
  return (
    <aside class="warning outage" aria-label="Read-only trial">
      <b>Read-only trial.</b> This server sees only what Loki has flushed to its bucket, so lines
      after {displayTime(flushed.end)} may be missing here.{" "}
      {resolveRange(view.value.range, nowNs()).end > flushed.end && (
        <Button className="link" onClick={() => setRange(toTimeRange(flushed))}>
          Show the last complete hour
        </Button>
      )}
    </aside>
  );
}
