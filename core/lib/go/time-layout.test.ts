/**
 * Tests formatting and parsing with Go's time layouts. Expected values come from Go's documentation
 * and from Loki.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { parseRfc3339 } from "./rfc3339.ts";
import { DEFAULT_LAYOUT, formatTime, RFC3339_NANO } from "./time-layout.ts";
import { parseTime } from "./time-parse.ts";
import { fixedZone, loadZone, UTC } from "./zone.ts";

const toNanos = (text: string) => parseRfc3339(text)!;
/** The timestamp of Go's own formatting examples. */
const TIMESTAMP = toNanos("2009-02-04T21:00:57.012345678-08:00");
const PST = fixedZone("PST", -8 * 3600);

test("formatTime() prints Go's predefined layouts", () => {
  const check = (layout: string, text: string) =>
    assert.equal(formatTime(TIMESTAMP, layout, PST), text, layout);
  check("Mon Jan _2 15:04:05 2006", "Wed Feb  4 21:00:57 2009");
  check("Mon Jan _2 15:04:05 MST 2006", "Wed Feb  4 21:00:57 PST 2009");
  check("Mon Jan 02 15:04:05 -0700 2006", "Wed Feb 04 21:00:57 -0800 2009");
  check("02 Jan 06 15:04 MST", "04 Feb 09 21:00 PST");
  check("Monday, 02-Jan-06 15:04:05 MST", "Wednesday, 04-Feb-09 21:00:57 PST");
  check("2006-01-02T15:04:05Z07:00", "2009-02-04T21:00:57-08:00");
  check(RFC3339_NANO, "2009-02-04T21:00:57.012345678-08:00");
  check("3:04PM", "9:00PM");
  check("03:04pm", "09:00pm");
  check("Jan _2 15:04:05.000", "Feb  4 21:00:57.012");
  check("January 1 01 002 __2", "February 2 02 035  35");
  // "Jan" and "Mon" are literal text when a lower-case letter follows.
  check("Janet Month", "Janet Month");
  check("Z0700 Z07 -07 -070000 Z07:00:00", "-0800 -08 -08 -080000 -08:00:00");
  check("05.00 05.999 05,000000", "57.01 57.012 57,012345");
  check("_2006 06", "_2009 09");
  check("4 5", "0 57");
});

test("formatTime() handles trailing zeros, unnamed zones and times before 1970", () => {
  assert.equal(
    formatTime(toNanos("2023-10-28T08:56:13.2Z"), "05.000 05.999 Z07:00"),
    "13.200 13.2 Z",
  );
  assert.equal(formatTime(toNanos("2023-10-28T08:56:13Z"), "05.000 05.999"), "13.000 13");
  assert.equal(formatTime(0n, "MST", fixedZone("", 5400)), "+0130");
  // This is Go's zero time.
  assert.equal(
    formatTime(-62135596800n * 1_000_000_000n, DEFAULT_LAYOUT),
    "0001-01-01 00:00:00 +0000 UTC",
  );
  assert.equal(formatTime(-1n, RFC3339_NANO), "1969-12-31T23:59:59.999999999Z");
});

test("zones follow the time zone database", () => {
  const check = (zone: string, timestamp: string, text: string) =>
    assert.equal(formatTime(toNanos(timestamp), "15:04 -07:00 MST", loadZone(zone)), text);
  check("Europe/Berlin", "2023-10-29T00:59:59Z", "02:59 +02:00 CEST");
  check("Europe/Berlin", "2023-10-29T01:00:00Z", "02:00 +01:00 CET");
  check("America/New_York", "2023-07-01T00:00:00Z", "20:00 -04:00 EDT");
  check("Asia/Tokyo", "2023-07-01T00:00:00Z", "09:00 +09:00 JST");
  check("America/Sao_Paulo", "2023-07-01T00:00:00Z", "21:00 -03:00 -03");
  assert.equal(loadZone("Local"), UTC);
  assert.equal(loadZone("Mars/Olympus"), undefined);
  assert.equal(loadZone("+01:00"), undefined);
});

test("parseTime() parses text that matches the layout", () => {
  const check = (layout: string, text: string, timestamp: string, zone = "UTC") =>
    assert.equal(parseTime(layout, text, loadZone(zone)!)?.ns, toNanos(timestamp), text);
  check("2006-01-02", "2023-10-28", "2023-10-28T00:00:00Z");
  check("2006-01-02", "2023-10-28", "2023-10-27T22:00:00Z", "Europe/Berlin");
  check("2006-01-02T15:04:05Z07:00", "2023-10-28T01:02:03.5+02:00", "2023-10-27T23:02:03.5Z");
  check(
    "2006-01-02T15:04:05Z07:00",
    "2023-10-28T01:02:03Z",
    "2023-10-28T01:02:03Z",
    "Europe/Berlin",
  );
  check("Jan _2 2006 3:04PM", "feb  4 2009 12:30AM", "2009-02-04T00:30:00Z");
  check("Jan  2 2006", "Feb 4 2009", "2009-02-04T00:00:00Z");
  check("02/Jan/2006:15:04:05 -0700", "28/Oct/2023:03:00:07 +0000", "2023-10-28T03:00:07Z");
  check("Monday 06 002", "Friday 23 035", "2023-02-04T00:00:00Z");
  check("15:04:05.000 06", "01:02:03.250 70", "1970-01-01T01:02:03.25Z");
  check("15:04:05,999 06", "01:02:03 70", "1970-01-01T01:02:03Z");
  check("2006-01-02 15:04 MST", "2023-07-01 12:00 CEST", "2023-07-01T10:00:00Z", "Europe/Berlin");
  // An abbreviation that the given zone does not use leaves the time unshifted, even `GMT+3`.
  check("2006-01-02 15:04 MST", "2023-07-01 12:00 PDT", "2023-07-01T12:00:00Z");
  check("2006-01-02 15:04 MST", "2023-07-01 12:00 GMT+3", "2023-07-01T12:00:00Z");
  check("2006-01-02 15:04", "2024-02-29 00:00", "2024-02-29T00:00:00Z");
  // Berlin skipped this local time when summer time began.
  check("2006-01-02 15:04", "2023-03-26 02:30", "2023-03-26T01:30:00Z", "Europe/Berlin");
});

test("parseTime() rejects text that does not match the layout", () => {
  const expectRejected = (layout: string, text: string) =>
    assert.equal(parseTime(layout, text, UTC), undefined, text);
  expectRejected("2006-01-02", "2023-10-28x");
  expectRejected("2006-01-02", "2023-13-28");
  expectRejected("2006-01-02", "2023-02-29");
  expectRejected("2006-01-02", "23-10-28");
  expectRejected("2006-01-02", "");
  expectRejected("15:04", "24:00");
  expectRejected("15:04:05.000", "01:02:03.25");
  expectRejected("Jan", "Foo");
  expectRejected("PM", "pm");
  // Day 35 of the year is in February.
  expectRejected("2006 002 Jan", "2023 035 Mar");
});

test("parseTime() keeps the zone of the text", () => {
  const parsedZone = (text: string, zone: string) =>
    parseTime("2006-01-02 15:04 -0700", text, loadZone(zone)!)?.zone.name;
  assert.equal(parsedZone("2023-07-01 12:00 +0200", "Europe/Berlin"), "Europe/Berlin");
  assert.equal(parsedZone("2023-07-01 12:00 +0300", "Europe/Berlin"), "");
  assert.equal(parsedZone("2023-07-01 12:00 +0000", "UTC"), "UTC");
});

test("formatTime() round-trips through parseTime()", async () => {
  // The maximum is in the year 9987, so every year has four digits.
  const timestamp = fc.bigInt({ min: 0n, max: 253000000000999999999n });
  const zone = fc.constantFrom("UTC", "Europe/Berlin", "America/New_York", "Asia/Kolkata");
  await fc.assert(
    fc.property(timestamp, zone, (ns, name) => {
      const text = formatTime(ns, RFC3339_NANO, loadZone(name));
      assert.equal(parseTime(RFC3339_NANO, text, loadZone(name)!)?.ns, ns, text);
    }),
    { seed: 5, numRuns: 300 },
  );
});
