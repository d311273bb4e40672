/**
 * Compares the fast byte-level parsers of numbers, durations and sizes with the full Go-compatible
 * parsers.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { QUANTITIES } from "./quantity.ts";

const amount = fc.oneof(
  fc.stringMatching(/^-?\d{0,17}(\.\d{0,12})?$/),
  fc.double({ noNaN: true }).map(String),
  fc.integer().map(String),
);
const unit = fc.constantFrom(
  ..."ns us µs μs ms s m h d B b k kb KB kB KiB Ki ki mb MiB GB g t T PiB e eb ei x i bi zz".split(
    " ",
  ),
  "",
  " MB",
);

for (const [kind, { parseFast, parse }] of Object.entries(QUANTITIES)) {
  test(`${kind}: the fast path agrees with the full parser or returns NaN`, async () => {
    let count = 0;
    await fc.assert(
      fc.property(amount, unit, (digits, suffix) => {
        const text = digits + suffix;
        // The brackets lie outside the parsed range, and check that the parser stays within it.
        const bytes = new TextEncoder().encode(`[${text}]`);
        const value = parseFast(bytes, 1, bytes.length - 1);
        if (Number.isNaN(value)) return;
        count++;
        assert.equal(value, parse(text), text);
      }),
      { seed: 1, numRuns: 20_000 },
    );
    // The fast path must not pass by always returning NaN.
    assert.ok(count > 100, `${count} texts read`);
  });
}
