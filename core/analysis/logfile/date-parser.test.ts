/** Tests parsing of the timestamp formats that are common in log files. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { loadZone, UTC, type Zone } from "../../lib/go/zone.ts";
import { DateParser } from "./date-parser.ts";

const REFERENCE_SECONDS = Date.parse("2023-11-05T12:00:00Z") / 1000;

/** Returns the parsed timestamp and the remaining text, separated by `|`. */
function parse(text: string, zone: Zone = UTC): string {
  const date = new DateParser({ zone, referenceSeconds: REFERENCE_SECONDS });
  const bytes = utf8(text);
  if (!date.read(bytes, 0, bytes.length)) return "none";
  const timestamp = new Date(date.seconds * 1000).toISOString().slice(0, 19);
  const fraction = date.nanos === 0 ? "" : `.${String(date.nanos).padStart(9, "0")}`;
  return `${timestamp}${fraction}|${text.slice(date.end)}`;
}

test("DateParser parses common log timestamps to the nanosecond", () => {
  const assertParsed = (text: string, expected: string) =>
    assert.equal(parse(text), expected, text);
  assertParsed("2023-10-28T03:00:01Z x", "2023-10-28T03:00:01| x");
  assertParsed("2023-10-28T03:00:01.123456789+02:00", "2023-10-28T01:00:01.123456789|");
  assertParsed("2023-10-28 03:00:01,123 INFO", "2023-10-28T03:00:01.123000000| INFO");
  assertParsed("2023-10-28 03:00:01 -0430 INFO", "2023-10-28T07:30:01| INFO");
  assertParsed("2023-10-28 03:00:01 - started", "2023-10-28T03:00:01| - started");
  assertParsed("2023-10-28 03:00:01 UTC [12] LOG", "2023-10-28T03:00:01| [12] LOG");
  assertParsed("2023/10/28 03:00:01 [notice]", "2023-10-28T03:00:01| [notice]");
  assertParsed("2023-10-28 03:00:10 PM us-ish", "2023-10-28T15:00:10| us-ish");
  assertParsed("20231028T030009Z basic", "2023-10-28T03:00:09| basic");
  assertParsed("20231028 03:00:09 basic", "2023-10-28T03:00:09| basic");
  assertParsed("28/Oct/2023:03:00:01 +0200] x", "2023-10-28T01:00:01|] x");
  assertParsed("28-Oct-2023 03:00:01.5 WARNING", "2023-10-28T03:00:01.500000000| WARNING");
  assertParsed("28.10.2023 03:00:05 german", "2023-10-28T03:00:05| german");
  assertParsed("10/28/2023 03:00:06 AM us", "2023-10-28T03:00:06| us");
  assertParsed("10/03/2023 12:00:06 AM us", "2023-10-03T00:00:06| us");
  assertParsed("Oct 28, 2023 @ 03:00:01.500", "2023-10-28T03:00:01.500000000|");
  assertParsed("Oct 28 03:00:01 web1", "2023-10-28T03:00:01| web1");
  assertParsed("Oct  8 03:00:01 web1", "2023-10-08T03:00:01| web1");
  assertParsed("Sat Oct 28 03:00:08 2023 ctime", "2023-10-28T03:00:08| ctime");
  assertParsed("Sat Oct 28 03:00:08.123456 2023] x", "2023-10-28T03:00:08.123456000|] x");
  assertParsed("Sat, 28 Oct 2023 03:00:08 GMT", "2023-10-28T03:00:08|");
  assertParsed(
    "I1028 03:00:07.123456    1 klog.go:12]",
    "2023-10-28T03:00:07.123456000|    1 klog.go:12]",
  );
  assertParsed("1698462001 x", "2023-10-28T03:00:01| x");
  assertParsed("1698462001.5 x", "2023-10-28T03:00:01.500000000| x");
  assertParsed("1698462001123", "2023-10-28T03:00:01.123000000|");
  assertParsed("1698462001123456789", "2023-10-28T03:00:01.123456789|");
});

test("DateParser rejects invalid, incomplete and ambiguous dates", () => {
  for (const text of [
    "2023-13-45 25:61:00",
    "2023-02-29 00:00:00",
    "2023-10-28",
    "2023-10-28 soon",
    "1.2.3.4 -",
    "March",
    "Octopus 12 3:00",
    "Info 12",
    "12 files",
    // Twelve digits are neither Unix seconds nor milliseconds.
    "169846200112",
    "1698462001a",
    "",
    "0",
    "2023-10-28T",
    "2023-10-28T03:0",
    "28/Oct/2023",
    "I1028",
    "Mon",
    "Sat,",
    "03/04/2023 10:00:00", // The 3rd of April, or the 4th of March.
  ]) {
    assert.equal(parse(text), "none", text);
  }
});

test("a date without a year gets the latest year that is not in the future", () => {
  // This is 11 hours after the reference time, which is close enough to stay in the same year.
  assert.equal(parse("Nov  5 23:00:00 x"), "2023-11-05T23:00:00| x");
  assert.equal(parse("Dec 24 03:00:01 x"), "2022-12-24T03:00:01| x");
  assert.equal(parse("Feb 29 03:00:01 x"), "2020-02-29T03:00:01| x");
});

test("a date without a zone uses the default zone, including daylight saving time", () => {
  const zone = loadZone("Europe/Berlin")!;
  // Berlin changed from UTC+2 to UTC+1 on 29 October 2023.
  assert.equal(parse("2023-10-28 03:00:01 x", zone), "2023-10-28T01:00:01| x");
  assert.equal(parse("2023-10-30 03:00:01 x", zone), "2023-10-30T02:00:01| x");
  assert.equal(parse("2023-10-28T03:00:01Z x", zone), "2023-10-28T03:00:01| x");
});
