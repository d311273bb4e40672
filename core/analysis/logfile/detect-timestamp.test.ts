/** Tests automatic detection of the location and format of timestamps in a log file. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { UTC } from "../../lib/go/zone.ts";
import { TimestampDetector } from "./detect-timestamp.ts";

const REFERENCE_SECONDS = Date.parse("2023-11-05T12:00:00Z") / 1000;

/** Returns the detected timestamp of each line, or `-` for a line without one. */
function detect(...lines: string[]): string[] {
  const text = utf8(`${lines.join("\n")}\n`);
  const sizes = lines.map((line) => utf8(line).length);
  const starts = sizes.map((_, row) =>
    sizes.slice(0, row).reduce((sum, size) => sum + size + 1, 0),
  );
  const ends = starts.map((start, row) => start + sizes[row]!);
  const detector = new TimestampDetector({ zone: UTC, referenceSeconds: REFERENCE_SECONDS });
  detector.learn(text, starts, ends);
  return starts.map((start, row) =>
    detector.find(text, start, ends[row]!)
      ? new Date(detector.seconds * 1000 + Math.round(detector.nanos / 1e6))
          .toISOString()
          .slice(5, 23)
      : "-",
  );
}

test("TimestampDetector finds the timestamp in common log formats", () => {
  const assertDetected = (line: string, expected = "10-28T03:00:01.000") =>
    assert.deepEqual(detect(line), [expected], line);
  assertDetected("Oct 28 03:00:01 web1 CRON[1201]: (root) CMD");
  assertDetected("<134>1 2023-10-28T03:00:01Z web1 app - - - x");
  assertDetected("<13>Oct 28 03:00:01 web1 x");
  assertDetected('203.0.113.9 - - [28/Oct/2023:05:00:01 +0200] "GET / HTTP/1.1" 200 5');
  assertDetected("[Sat Oct 28 03:00:01.500000 2023] [core:notice] x", "10-28T03:00:01.500");
  assertDetected(
    '{"level":"info","nested":{"time":"no"},"time":"2023-10-28T03:00:01.123Z"}',
    "10-28T03:00:01.123",
  );
  assertDetected('{"msg":"a \\"time\\": 3","ts":1698462001.25}', "10-28T03:00:01.250");
  assertDetected('{"__REALTIME_TIMESTAMP":"1698462001123456","MESSAGE":"x"}', "10-28T03:00:01.123");
  assertDetected(
    '{"log":"GET /\\n","stream":"stdout","time":"2023-10-28T03:00:01.2Z"}',
    "10-28T03:00:01.200",
  );
  assertDetected('level=info msg="started at ts=1" ts=2023-10-28T03:00:01Z');
  assertDetected('time="2023-10-28 03:00:01" level=info');
  assertDetected("2023-10-28 03:00:01,123 INFO  [main] c.e.Shop - started", "10-28T03:00:01.123");
  assertDetected("INFO 2023-10-28 03:00:01,000 views 1 2 hello");
  assertDetected("WARN  [2023-10-28 03:00:01] x");
  assertDetected("\x1b[32m2023-10-28T03:00:01Z\x1b[0m x");
  assertDetected("web-1  | 2023-10-28T03:00:01Z x");
  assertDetected("2023-10-28T03:00:01.000000000Z stdout F x");
  assertDetected("1698462001.000 x");
});

test("TimestampDetector ignores dates in a message, and stack trace lines", () => {
  const expectNone = (...lines: string[]) =>
    assert.deepEqual(
      detect(...lines),
      lines.map(() => "-"),
    );
  expectNone(
    "build 2024-13-45",
    "release 1999-12-31-rc1 done",
    "GET /archive/2019-05-06/report.pdf 200",
  );
  expectNone(
    '{"expires":"2031-01-01T00:00:00Z"}',
    "\tat com.example.Cart.get(Cart.java:42)",
    "",
    "{",
    '{"a',
  );
});

test("the majority format of the first lines applies to the whole log", () => {
  const log = Array.from({ length: 8 }, (_, second) => `Oct 28 03:00:0${second} web1 x`);
  assert.equal(detect(...log, "2031-01-01 00:00:00 is when it expires").at(-1), "-");
  // Without a majority, every format is accepted.
  assert.deepEqual(
    detect("2023-10-28 03:00:01 a", "28.10.2023 03:00:02 b", "I1028 03:00:03.5 1 c] d"),
    ["10-28T03:00:01.000", "10-28T03:00:02.000", "10-28T03:00:03.500"],
  );
});

test("a CSV header selects the column, and other lines determine the day and month order", () => {
  assert.deepEqual(
    detect(
      "level;time;text",
      "info;2023-10-28 03:00:01;x",
      '"a;b";2023-10-28 03:00:02;"2031-01-01 00:00:00"',
    ),
    ["-", "10-28T03:00:01.000", "10-28T03:00:02.000"],
  );
  // A number after the comma is a column, not a fraction.
  assert.deepEqual(detect("time,took", "2023-10-28 03:00:01,42"), ["-", "10-28T03:00:01.000"]);
  assert.deepEqual(detect("03/10/2023 10:00:00 a", "28/10/2023 10:00:00 b"), [
    "10-03T10:00:00.000",
    "10-28T10:00:00.000",
  ]);
  assert.deepEqual(detect("03/10/2023 10:00:00 a"), ["-"]);
});
