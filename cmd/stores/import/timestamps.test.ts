/**
 * Tests how `lokits ingest` finds the timestamp field of a line and parses it. A format is a name
 * or a Go layout, which shows how the reference time 2006-01-02 15:04:05 would be written.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { readLineField } from "../../../core/analysis/logfile/read-field.ts";
import { createTimestampParser } from "./timestamps.ts";

/** The file's modification time: 10 January 2024. */
const MODIFIED_MS = Date.UTC(2024, 0, 10);

/**
 * Returns the time in ISO format, followed by " + N" for any nanoseconds beyond the millisecond.
 */
function parseToIso(format: string | undefined, text: string): string | undefined {
  const ns = createTimestampParser(format, MODIFIED_MS)(text);
  if (ns === undefined) return undefined;
  const ms = new Date(Number(ns / 1_000_000n)).toISOString();
  return ns % 1_000_000n === 0n ? ms : `${ms} + ${ns % 1_000_000n}`;
}

test("createTimestampParser() reads the formats by name", () => {
  const referenceTime = "2006-01-02T15:04:05.000Z";
  const check = (format: string, text: string, expected: string) =>
    assert.equal(parseToIso(format, text), expected, format);
  check("ANSIC", "Mon Jan  2 15:04:05 2006", referenceTime);
  check("UnixDate", "Mon Jan  2 15:04:05 UTC 2006", referenceTime);
  check("RubyDate", "Mon Jan 02 17:04:05 +0200 2006", referenceTime);
  check("RFC822", "02 Jan 06 15:04 UTC", "2006-01-02T15:04:00.000Z");
  check("RFC822Z", "02 Jan 06 08:04 -0700", "2006-01-02T15:04:00.000Z");
  check("RFC850", "Monday, 02-Jan-06 15:04:05 UTC", referenceTime);
  check("RFC1123", "Mon, 02 Jan 2006 15:04:05 UTC", referenceTime);
  check("RFC1123Z", "Mon, 02 Jan 2006 08:04:05 -0700", referenceTime);
  check("RFC3339", "2006-01-02T15:04:05Z", referenceTime);
  check("RFC3339Nano", "2006-01-02T15:04:05.000000007Z", "2006-01-02T15:04:05.000Z + 7");
  check("Unix", "1136214245", referenceTime);
  check("Unix", "1136214245.25", "2006-01-02T15:04:05.250Z");
  check("UnixMs", "1136214245001", "2006-01-02T15:04:05.001Z");
  check("UnixUs", "1136214245000001", "2006-01-02T15:04:05.000Z + 1000");
  check("UnixNs", "1136214245000000007", "2006-01-02T15:04:05.000Z + 7");
  check("2006-01-02 15:04:05,000", "2006-01-02 15:04:05,123", "2006-01-02T15:04:05.123Z");
  check("02/Jan/2006:15:04:05 -0700", "02/Jan/2006:17:04:05 +0200", referenceTime);
});

test("createTimestampParser() returns undefined for text that does not match", () => {
  const check = (format: string | undefined, text: string) =>
    assert.equal(parseToIso(format, text), undefined, `${format} ${text}`);
  check("Unix", "soon");
  check("Unix", "");
  // This is 2^63, which overflows a signed 64-bit timestamp.
  check("UnixNs", "9223372036854775808");
  check("RFC3339", "2006-01-02");
  check("RFC3339", "2006-02-30T00:00:00Z");
  check(undefined, "yesterday");
});

test("a layout without a year resolves to the latest such date up to the file's modification time", () => {
  const check = (text: string, expected: string | undefined) =>
    assert.equal(parseToIso("Jan _2 15:04:05", text)?.slice(0, 10), expected, text);
  check("Jan  9 10:00:00", "2024-01-09");
  check("Jan 10 10:00:00", "2024-01-10");
  check("Dec 31 23:59:59", "2023-12-31");
  check("Feb 28 00:00:00", "2023-02-28");
  check("Feb 29 00:00:00", "2020-02-29");
});

test("without a format, the unit of a Unix timestamp is inferred from its number of digits", () => {
  for (const text of ["1136214245", "1136214245000", "1136214245000000", "1136214245000000000"]) {
    assert.equal(parseToIso(undefined, text), "2006-01-02T15:04:05.000Z");
  }
  assert.equal(parseToIso(undefined, "2006-01-02 15:04:05Z"), "2006-01-02T15:04:05.000Z");
});

test("readLineField() finds top-level and nested JSON fields, and logfmt fields", () => {
  const check = (line: string, field: string, expected: string | undefined) =>
    assert.equal(readLineField(line, field), expected, line);
  check('{"ts":"x"}', "ts", "x");
  check(' {"a":{"ts":5}}', "a.ts", "5");
  check('{"a.ts":"dotted","a":{"ts":5}}', "a.ts", "dotted");
  check('{"n":1700000000000000001,"ts":1700000000000000123}', "ts", "1700000000000000123");
  check('{"ts":1700000000.25}', "ts", "1700000000.25");
  check('{"ts":null}', "ts", undefined);
  check('{"ts":', "ts", undefined);
  check('{"a":1}', "toString", undefined);
  check('level=info ts="2006 01" x', "ts", "2006 01");
  check("x ts=5", "ts", "5");
  check("tsx=5", "ts", undefined);
});
