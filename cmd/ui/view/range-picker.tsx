/** The time range picker: type a range, choose a preset, or shift the range by its length. */
import { useSignal } from "@preact/signals";
import { UTC } from "../../../core/lib/go/zone.ts";
import { draftRange, setRange } from "../state/actions.ts";
import { isLive } from "../state/search.ts";
import { formatRange, nowNs, parseRange, RANGE_PRESETS, shiftRange } from "../state/time-range.ts";
import { view } from "../state/view.ts";
import { BROWSER_ZONE, toggleZone, zone } from "../text/time-zone.ts";
import { Button } from "./controls.tsx";

export function RangePicker() {
  const isOpen = useSignal(false);
  const isInvalid = useSignal(false);
  const timeContext = () => ({ zone: zone.value, now: nowNs() });
  const move = (steps: number) => setRange(shiftRange(view.value.range, steps, nowNs()));
  const close = () => {
    isOpen.value = isInvalid.value = false;
  };
  const cancel = () => {
    close();
    draftRange.value = undefined;
  };
  const applyRange = (text: string | undefined) => {
    const range = text ? parseRange(text, timeContext()) : view.value.range;
    isInvalid.value = range === undefined;
    if (range === undefined) return;
    (document.activeElement as HTMLElement).blur();
    close();
    setRange(range);
  };
  return (
    <div class="range">
      <Button icon="chevronLeft" name="Earlier" onClick={() => move(-1)} />
      <div
        onFocusOut={({ relatedTarget, currentTarget }) => {
          if (!currentTarget.contains(relatedTarget as Node | null)) close();
        }}
        onKeyDown={({ key }) => key === "Escape" && cancel()}
      >
        <input
          id="time"
          value={
            draftRange.value ??
            (isLive.value ? "Now" : formatRange(view.value.range, timeContext()))
          }
          autocomplete="off"
          spellcheck={false}
          aria-label="Time"
          aria-invalid={isInvalid.value}
          aria-describedby={isOpen.value ? "time-hint" : undefined}
          onFocus={({ currentTarget }) => {
            isOpen.value = true;
            currentTarget.select();
          }}
          onInput={({ currentTarget }) => (draftRange.value = currentTarget.value)}
          onKeyDown={({ key }) => key === "Enter" && applyRange(draftRange.value)}
        />
        {isOpen.value && (
          // Safari does not focus buttons on click, so keep the focus in the field.
          <div class="panel" onMouseDown={(event) => event.preventDefault()}>
            <p id="time-hint" role="status" class={isInvalid.value ? "invalid" : "muted"}>
              {isInvalid.value && "Invalid time range. "}Type <kbd>14:05</kbd>, <kbd>3d</kbd> or{" "}
              <kbd>13:00 to 14:30</kbd>, or paste a time from a log.
            </p>
            <div class="choices">
              {RANGE_PRESETS.map((text) => (
                <Button key={text} onClick={() => applyRange(text)}>
                  {text}
                </Button>
              ))}
            </div>
            {BROWSER_ZONE.name !== UTC.name && (
              <Button className="link" icon="clock" onClick={toggleZone}>
                Times are {zone.value.name}. Show {zone.value === UTC ? "mine" : "UTC"}
              </Button>
            )}
          </div>
        )}
      </div>
      <small>{zone.value.name.replace(/.*\//, "").replaceAll("_", " ")}</small>
      <Button icon="chevronRight" name="Later" onClick={() => move(1)} />
    </div>
  );
}
