/** Tests the parsing and formatting of time ranges and of the URL fragment. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadZone, UTC } from "../../../core/lib/go/zone.ts";
import { formatRange, LAST_HOUR, parseRange, secondsToNs } from "./time-range.ts";
import { formatFragment, parseFragment } from "./url-fragment.ts";

/** The current time in these tests is 2026-12-18 16:00 UTC. */
const timeContext = { zone: UTC, now: secondsToNs(Date.UTC(2026, 11, 18, 16) / 1000) };

test("parseRange() accepts typed, pasted and displayed times", () => {
  for (const [typed, shown] of [
    // A single time selects five minutes on each side.
    ["14:05", "14:00 – 14:10"],
    // This time is still in the future today, so it means yesterday.
    ["17:05", "2026-12-17 17:00 – 17:10"],
    ["now-6h", "Last 6 hours"],
    ["now-6h to now", "Last 6 hours"],
    ["now-6h to now-1h", "10:00 – 15:00"],
    ["[Mon Dec 05 19:15:00 2005]", "2005-12-05 19:10 – 19:20"],
    ["Mon Dec  5 19:15:00 UTC 2005", "2005-12-05 19:10 – 19:20"],
    ["Mon, 05 Dec 2005 19:15:00 GMT", "2005-12-05 19:10 – 19:20"],
    ["3d", "Last 3 days"],
    ["last hour", "Last 1 hour"],
    ["2 hrs", "Last 2 hours"],
    ["9am", "08:55 – 09:05"],
    ["09:10-09:20", "09:10 – 09:20"],
    ["9:10-9:20", "09:10 – 09:20"],
    ["9am-1pm", "09:00 – 13:00"],
    ["-15m", "Last 15 minutes"],
    ["1h30m", "Last 1h30m"],
    ["yesterday", "2026-12-17 00:00 – 2026-12-18 00:00"],
    ["13:00 to 14:30", "13:00 – 14:30"],
    ["13:00 to now", "13:00 – now"],
    ["2026-12-18T15:05:00+01:00", "14:00 – 14:10"],
    ["2026-12-18 14:05:00,000", "14:00 – 14:10"],
    ["[18/Dec/2026:14:05:00 +0000]", "14:00 – 14:10"],
    ["2026/12/18 14:05:00", "14:00 – 14:10"],
    ["Dec 18 14:05:00", "14:00 – 14:10"],
    ["1797602700", "14:00 – 14:10"],
  ] as const) {
    const range = parseRange(typed, timeContext);
    assert.equal(range && formatRange(range, timeContext), shown, typed);
    assert.deepEqual(parseRange(shown, timeContext), range, shown);
  }
  for (const typed of ["soon", "25:00", "0m", "today to yesterday", "15"])
    assert.equal(parseRange(typed, timeContext), undefined, typed);
});

test("a view survives a round trip through the URL fragment", () => {
  const view = {
    ...parseFragment(""),
    query: '{a=~".+"} |= "100% & #1"',
    tenant: "a|b",
    columns: [{ name: "msg", width: 40 }],
    line: "12-9f",
  };
  assert.deepEqual(parseFragment(formatFragment(view)), view);
});

test("invalid fragment parameters fall back to their defaults", () => {
  const { range, tenant, screen } = parseFragment("#from=&to=now&tenant=a;rm&screen=x&cols=%25");
  assert.deepEqual([range, tenant, screen], [LAST_HOUR, "", "overview"]);
});

test("ranges follow the local clock across a daylight saving change", () => {
  const berlin = { ...timeContext, zone: loadZone("Europe/Berlin")! };
  for (const [typed, shown] of [
    ["2026-03-29", "2026-03-29 00:00 – 2026-03-30 00:00"],
    ["2026-10-25", "2026-10-25 00:00 – 2026-10-26 00:00"],
    ["2026-10-24 22:00 to 06:00", "2026-10-24 22:00 – 2026-10-25 06:00"],
  ] as const)
    assert.equal(formatRange(parseRange(typed, berlin)!, berlin), shown);
});

test("a link may give its range in seconds, milliseconds or RFC 3339", () => {
  for (const from of ["1715679007", "1715679007000", "2024-05-14T11:30:07+02:00"])
    assert.deepEqual(parseFragment(`#from=${from}&to=now`).range, {
      from: "1715679007000000000",
      to: "now",
    });
});
