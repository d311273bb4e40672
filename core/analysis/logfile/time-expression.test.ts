/** Tests parsing of the times that users type, such as `yesterday 9:30` or `2h ago`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadZone } from "../../lib/go/zone.ts";
import { parseTimeExpression } from "./time-expression.ts";

/** The current time in these tests: a Tuesday, 10:30 in Berlin (UTC+1). */
const NOW = BigInt(Date.parse("2026-12-22T09:30:00Z")) * 1_000_000n;
const context = { zone: loadZone("Europe/Berlin")!, now: NOW, prefersPast: true };

function parse(text: string): string | undefined {
  const time = parseTimeExpression(text, context);
  return time === undefined
    ? undefined
    : new Date(Number(time / 1_000_000n)).toISOString().replace(".000Z", "Z");
}

test("parseTimeExpression() parses relative and absolute times in the output time zone", () => {
  const assertParsed = (text: string, expected: string) =>
    assert.equal(parse(text), expected, text);
  assertParsed("now", "2026-12-22T09:30:00Z");
  assertParsed("9:15", "2026-12-22T08:15:00Z");
  assertParsed("14:00", "2026-12-21T13:00:00Z");
  assertParsed("2:05 pm", "2026-12-21T13:05:00Z");
  assertParsed("today", "2026-12-21T23:00:00Z");
  assertParsed("yesterday", "2026-12-20T23:00:00Z");
  assertParsed("Yesterday 9:30:15", "2026-12-21T08:30:15Z");
  assertParsed("monday", "2026-12-20T23:00:00Z");
  assertParsed("tue 08:00", "2026-12-22T07:00:00Z");
  assertParsed("wednesday", "2026-12-15T23:00:00Z");
  assertParsed("-3h", "2026-12-22T06:30:00Z");
  assertParsed("2h ago", "2026-12-22T07:30:00Z");
  assertParsed("2 hours ago", "2026-12-22T07:30:00Z");
  assertParsed("1h 30 min ago", "2026-12-22T08:00:00Z");
  assertParsed("2 days ago", "2026-12-20T09:30:00Z");
  assertParsed("2026-12-18", "2026-12-17T23:00:00Z");
  assertParsed("2026-12-18 14:00", "2026-12-18T13:00:00Z");
  assertParsed("2026-07-18 14:00", "2026-07-18T12:00:00Z");
  assertParsed("2026-12-18T14:00:01.5", "2026-12-18T13:00:01.500Z");
  assertParsed("2026-12-18T14:00:00Z", "2026-12-18T14:00:00Z");
  assertParsed("2026-12-18 14:00 UTC", "2026-12-18T14:00:00Z");
  assertParsed("2026-12-18T14:00:00-05:30", "2026-12-18T19:30:00Z");
  assertParsed("18.12.2026 14:00", "2026-12-18T13:00:00Z");
  assertParsed("Dec 18 14:00", "2026-12-18T13:00:00Z");
  assertParsed("Dec 24", "2025-12-23T23:00:00Z");
  for (const unix of ["1797850800", "1797850800000", "1797850800000000", "1797850800000000000"])
    assertParsed(unix, "2026-12-21T11:00:00Z");
});

test("parseTimeExpression() rejects invalid dates and unknown words", () => {
  for (const text of [
    "2026-02-30",
    "2026-13-01",
    "2026-02-30T00:00:00Z",
    "25:00",
    "12:60",
    "13:00 pm",
    "soon",

    "",
    "ago",
    "3 ago",
    "3x ago",
    "2026-12",
    "12/11/2026",
    "Feb 30",
    "2026-12-18T",
    "yesterday x",
  ]) {
    assert.equal(parse(text), undefined, text);
  }
});
