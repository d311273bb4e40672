/**
 * Tests the ingester's series, label and volume queries against results computed from randomly
 * pushed lines.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, labelValue, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { Ingester } from "./ingester.ts";
import { DEFAULT_INGESTER } from "./settings.ts";
import { IngesterSource } from "./source.ts";

const START = 1_700_000_000_000_000_000n;

interface Line {
  readonly app: string;
  readonly pod: string;
  readonly second: number;
}

const arbitraryLine = fc.record<Line>({
  app: fc.constantFrom("a", "b"),
  // The last two values sort differently in UTF-16 and in UTF-8.
  pod: fc.constantFrom("p1", "p2", "p10", "\uff5e", "\u{1f600}"),
  second: fc.nat(5),
});
/** A query range, in seconds after `START`. */
const arbitraryRange = fc.record({ from: fc.nat(5), size: fc.integer({ min: 1, max: 6 }) });

async function createSource(lines: readonly Line[]): Promise<IngesterSource> {
  const ingester = new Ingester({
    clock: new SimClock(START),
    codecs: portableCodecs,
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
    schema: SIM_SCHEMA,
    limits: { forTenant: () => DEFAULT_LIMITS },
    settings: DEFAULT_INGESTER,
  });
  for (const entry of lines.toSorted((a, b) => a.second - b.second)) {
    const labels = createLabels({ app: entry.app, pod: entry.pod });
    const text = utf8("line");
    const times = BigInt64Array.of(START + BigInt(entry.second) * 1_000_000_000n);
    const bounds = { starts: Uint32Array.of(0), ends: Uint32Array.of(text.length) };
    const rows = { rows: 1, times, text, ...bounds };
    await ingester.push(SINGLE_TENANT, [{ labels, labelText: printLabels(labels), rows }]);
  }
  return new IngesterSource(ingester);
}

test("series, labels and volumes cover exactly the streams that overlap the range", async () => {
  const property = fc.property(
    fc.array(arbitraryLine, { maxLength: 12 }),
    arbitraryRange,
    async (lines, range) => {
      const source = await createSource(lines);
      const through = range.from + range.size;
      const select = {
        tenant: SINGLE_TENANT,
        matchers: [],
        from: START + BigInt(range.from) * 1_000_000_000n,
        through: START + BigInt(through) * 1_000_000_000n,
      };
      const names = [...new Set(lines.map(({ app, pod }) => `${app} ${pod}`))];
      // A chunk matches by its bounds, even if no line lies in the range.
      const overlapping = names.filter((name) => {
        const streamLines = lines.filter(({ app, pod }) => `${app} ${pod}` === name);
        const seconds = streamLines.map(({ second }) => second);
        return Math.max(...seconds) >= range.from && Math.min(...seconds) < through;
      });
      const expectedValues = (index: number) =>
        [...new Set(overlapping.map((name) => name.split(" ")[index]!))].sort(byBytes);
      const series = (await source.series(select)).map(
        ({ labels }) => `${labelValue(labels, "app")} ${labelValue(labels, "pod")}`,
      );
      assert.deepEqual(series.sort(), overlapping.sort());
      assert.deepEqual(await source.labelValues(select, "app"), expectedValues(0));
      assert.deepEqual(await source.labelValues(select, "pod"), expectedValues(1));
      assert.deepEqual(
        await source.labelNames(select),
        overlapping.length > 0 ? ["app", "pod"] : [],
      );
      assert.equal((await source.volume(select)).length, overlapping.length);
    },
  );
  await fc.assert(property, { seed: 20231206, numRuns: 200 });
});

/** Compares strings by code point, which equals UTF-8 byte order. */
function byBytes(a: string, b: string): number {
  const [left, right] = [[...a], [...b]].map((text) => text.map((char) => char.codePointAt(0)!));
  for (let index = 0; index < Math.min(left!.length, right!.length); index++) {
    if (left![index] !== right![index]) return left![index]! - right![index]!;
  }
  return left!.length - right!.length;
}
