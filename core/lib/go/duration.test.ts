/**
 * Tests the parsing and formatting of Go and Prometheus durations. Expected values come from Loki
 * and from the documentation of Go's time package.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  goDurationError,
  goDurationSeconds,
  parseGoDuration,
  parsePromDuration,
  printGoDuration,
  printPromDuration,
} from "./duration.ts";
import { GoError } from "./go-error.ts";

const MINUTE_NS = 60_000_000_000n;
const HOUR_NS = 60n * MINUTE_NS;

test("parseGoDuration() accepts the same syntax as Go", () => {
  const check = (text: string, ns: bigint) => assert.equal(parseGoDuration(text), ns, text);
  check("0", 0n);
  check("+0", 0n);
  check("5s", 5_000_000_000n);
  check("-5s", -5_000_000_000n);
  check("1h2m", HOUR_NS + 2n * MINUTE_NS);
  check("1.5h", HOUR_NS + 30n * MINUTE_NS);
  check("1s30ms", 1_030_000_000n);
  check("30s5m", 5n * MINUTE_NS + 30_000_000_000n);
  check("1ns", 1n);
  check("1us", 1000n);
  // These look alike: the first has the micro sign, and the second the Greek letter mu.
  check("1µs", 1000n);
  check("1μs", 1000n);
  check(".5s", 500_000_000n);
  check("1.s", 1_000_000_000n);
  check("0.3333333333333333333h", 20n * MINUTE_NS);
  check("9223372036854775807ns", 2n ** 63n - 1n);
  check("-9223372036854775808ns", -(2n ** 63n));
  check("0.9223372036854775807h", 3320413933267n);
});

test("parseGoDuration() rejects invalid input with Go's messages", () => {
  const check = (text: string, message: string) => {
    assert.throws(() => parseGoDuration(text), new GoError(message), text);
    assert.equal(goDurationSeconds(text), undefined, text);
    assert.equal(goDurationError(text), message);
  };
  check("", 'time: invalid duration ""');
  check("x", 'time: invalid duration "x"');
  check("3", 'time: missing unit in duration "3"');
  check("1d", 'time: unknown unit "d" in duration "1d"');
  check("1h2", 'time: missing unit in duration "1h2"');
  check("-", 'time: invalid duration "-"');
  check(".s", 'time: invalid duration ".s"');
  check(" 1s", 'time: invalid duration " 1s"');
  check("1é", 'time: unknown unit "\\xc3\\xa9" in duration "1\\xc3\\xa9"');
  check("9223372036854775808ns", 'time: invalid duration "9223372036854775808ns"');
  check("3000000h", 'time: invalid duration "3000000h"');
});

test("printGoDuration() prints as Go does", () => {
  const check = (ns: bigint, text: string) => assert.equal(printGoDuration(ns), text);
  check(0n, "0s");
  check(1n, "1ns");
  check(1_100n, "1.1µs");
  check(150_000_000n, "150ms");
  check(1_500_000_000n, "1.5s");
  check(90n * 1_000_000_000n, "1m30s");
  check(HOUR_NS, "1h0m0s");
  check(-HOUR_NS - 500_000_000n, "-1h0m0.5s");
  check(800n * HOUR_NS, "800h0m0s");
  check(-(2n ** 63n), "-2562047h47m16.854775808s");
});

test("printGoDuration() round-trips through parseGoDuration()", async () => {
  const anyDuration = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
  await fc.assert(
    fc.property(anyDuration, (ns) => parseGoDuration(printGoDuration(ns)) === ns),
    { seed: 1 },
  );
});

test("goDurationSeconds() converts a duration to fractional seconds", () => {
  const check = (text: string, seconds: number) => assert.equal(goDurationSeconds(text), seconds);
  check("967.54ms", 0.96754);
  check("38.80ms", 0.0388);
  check("69.09ms", 0.06909);
  check("1.714s", 1.714);
  check("1h2m3.5s", 3723.5);
  check("-1.5s", -1.5);
  check("0", 0);
  check("2000000h", 7.2e9);
});

test("goDurationSeconds() agrees with parseGoDuration()", async () => {
  const text = fc
    .tuple(fc.nat(99_999_999), fc.nat(999_999), fc.constantFrom("ns", "us", "ms", "s", "m"))
    .map(([whole, fraction, unit]) => `${whole}.${fraction}${unit}`);
  await fc.assert(
    fc.property(text, (duration) => {
      const ns = parseGoDuration(duration);
      const seconds = Number(ns / 1_000_000_000n) + Number(ns % 1_000_000_000n) / 1e9;
      assert.equal(goDurationSeconds(duration), seconds, duration);
    }),
    { seed: 2 },
  );
});

test("parsePromDuration() reads days, weeks and years", () => {
  const check = (text: string, ns: bigint) => assert.equal(parsePromDuration(text), ns, text);
  check("0", 0n);
  check("5m", 5n * MINUTE_NS);
  check("1d12h", 36n * HOUR_NS);
  check("1500ms", 1_500_000_000n);
  check("1y2w3d", 382n * 24n * HOUR_NS);
  check("1w", 168n * HOUR_NS);
});

test("parsePromDuration() rejects invalid input with Prometheus's messages", () => {
  const check = (text: string, message: string) =>
    assert.throws(() => parsePromDuration(text), new GoError(message), text);
  check("", "empty duration string");
  check("5", 'not a valid duration string: "5"');
  check("-5m", 'not a valid duration string: "-5m"');
  check(" 5m ", 'not a valid duration string: " 5m "');
  check("30s5m", 'not a valid duration string: "30s5m"');
  check("5m5m", 'not a valid duration string: "5m5m"');
  check("5x", 'unknown unit "x" in duration "5x"');
  check("1.5m", 'unknown unit "." in duration "1.5m"');
  check("99999999999y", "duration out of range");
});

test("printPromDuration() uses years and weeks only for exact multiples", () => {
  const check = (ns: bigint, text: string) => assert.equal(printPromDuration(ns), text);
  check(0n, "0s");
  check(90n * MINUTE_NS, "1h30m");
  check(36n * HOUR_NS, "1d12h");
  check(382n * 24n * HOUR_NS, "382d");
  check(14n * 24n * HOUR_NS, "2w");
  check(365n * 24n * HOUR_NS, "1y");
  check(721n * HOUR_NS, "30d1h");
  check(1_500_000_000n, "1s500ms");
  check(999_999n, "0s");
});

test("the name of an Object.prototype member is not a duration unit", () => {
  for (const text of ["1constructor", "1toString", "1h1__proto__"]) {
    assert.equal(goDurationSeconds(text), undefined);
    assert.match(goDurationError(text), /unknown unit/);
  }
});
