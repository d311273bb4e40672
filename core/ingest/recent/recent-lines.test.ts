/** Compares the queries of an ingester with a plain list of the pushed rows. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { RowTuple } from "../../../fixtures/push/rows.ts";
import { toRowTuples } from "../../../fixtures/push/rows.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { configureFastPaths, FAST_PATHS } from "../../model/fast-paths.ts";
import { checkTenant } from "../../model/tenant.ts";
import { settle } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { Random } from "../../sim/random.ts";
import { times } from "../../storage/segment/testing/random-text.ts";
import { IngesterSource } from "../ingester/source.ts";
import { SECOND, START, Testbed } from "../ingester/testing/testbed.ts";

const TENANTS = ["a", "b", "c"];
const APPS = ["w", "x", "y", "z"];
const IDS = ["5f2c91d07be34a68", "0a1b2c3d4e5f6071"];

interface Entry {
  readonly tenant: string;
  readonly app: string;
  readonly row: RowTuple;
}

const SELECTIONS: Record<string, (entry: Entry) => boolean> = {
  '{app=~".+"}': () => true,
  '{app="x"}': ({ app }) => app === "x",
  '{app=~".+"} |= "level=error"': ({ row }) => row[1].includes("level=error"),
  '{app!="x", app=~".+"} | logfmt | level="info"': ({ app, row }) =>
    app !== "x" && row[1].includes("level=info"),
  [`{app=~".+"} | trace="${IDS[0]}"`]: ({ row }) => row[2]?.["trace"] === IDS[0],
};

function drawRow(random: Random, second: number): RowTuple {
  const lateSeconds = random.chance(0.3) ? random.int(0, 30) : 0;
  const time = START + BigInt(second - lateSeconds) * SECOND + random.pick([0n, 0n, 1n, 999_999n]);
  // A few rows are so long that a chunk's rows are in several frames.
  const padding = "é".repeat(random.chance(0.03) ? 20_000 : random.int(0, 3));
  const line = `level=${random.pick(["info", "error"])} at=${time} pad=${padding}`;
  return [time, line, random.chance(0.5) ? { trace: random.pick(IDS) } : {}];
}

test("queries return each pushed row once, through seals, indexing, flushes, rewrites and restarts", async (t) => {
  t.after(() => configureFastPaths(""));
  const seen = { indexed: 0, narrow: 0, rewritten: 0 };
  for (let seed = 0; seed < rounds(6); seed++) {
    const sizes = `parts.wastedBuffers=0,parts.bufferBytes=${seed % 3 ? 1e6 : 3000}`;
    configureFastPaths(sizes);
    FAST_PATHS.narrowSelections.thresholds = {
      maxFrameFraction: 0.9,
      maxTextFraction: seed % 2 ? 0.8 : 0,
    };
    const random = new Random(seed);
    const settings = { chunkTargetSize: random.pick([300, 1 << 20]), isReplicated: seed % 4 === 3 };
    const testbed = await new Testbed(new SimDisk({ seed }), settings).start();
    const model = new Map<string, Entry>();
    const push = async (second: number) => {
      const [tenant, app] = [random.pick(TENANTS), random.pick(APPS)];
      const earlier = [...model.values()].filter((old) => old.tenant === tenant && old.app === app);
      const rows = times(random.int(1, 10), (index) =>
        earlier.length > 0 && random.chance(0.2)
          ? random.pick(earlier).row
          : drawRow(random, second + index),
      );
      for (const row of rows)
        model.set(JSON.stringify([tenant, app, row[1], row[2]]), { tenant, app, row });
      await testbed.push(tenant, app, rows);
    };
    const storeSomeChunks = async () => {
      for (const chunk of testbed.ingester.lines.chunks.values())
        chunk.closed ||= random.chance(0.8);
      await testbed.lifecycle.flusher.sweep({ uploadIndex: true, isUrgent: true });
      await testbed.ingester.parts.tidy();
    };
    const steps = [() => testbed.ingester.seal(), () => testbed.index(), storeSomeChunks];
    for (let second = 40; second < 240; second += 10) {
      const step = random.pick(steps)();
      // The pushes interrupt the step at a random point.
      for (let count = 0; count < 4; count++)
        await settle(random.int(0, 100)).then(() => push(second));
      await step;
      if (random.chance(0.15)) await testbed.restart();
      seen.rewritten += testbed.ingester.lines.parts.filter(({ generation }) => generation).length;
      const tenant = random.pick(TENANTS);
      for (const [query, isSelected] of Object.entries(SELECTIONS)) {
        const entries = [...model.values()].filter(
          (old) => old.tenant === tenant && isSelected(old),
        );
        const where = `seed ${seed}, second ${second}: ${query}`;
        assert.equal(
          await testbed.query(tenant, `count_over_time(${query} [1h])`),
          entries.length,
          where,
        );
        assert.deepEqual(
          await testbed.query(tenant, query),
          entries.map(({ row }) => row[1]).sort(),
          where,
        );
      }
    }
    seen.indexed += testbed.indexedLines;
    seen.narrow += FAST_PATHS.narrowSelections.uses;
  }
  assert.ok(Object.values(seen).every(Boolean), JSON.stringify(seen));
});

test("a query keeps its rows while their chunk is stored and its files are given up", async (t) => {
  configureFastPaths("parts.bufferBytes=100");
  t.after(() => configureFastPaths(""));
  const testbed = await new Testbed().start();
  const rows = times(9, (row): RowTuple => [START + BigInt(row), `line ${row}`]);
  for (const row of rows) await testbed.push("a", "x", [row]);
  await testbed.wait(0);
  const query = new AbortController();
  const range = { from: START, through: START + SECOND, signal: query.signal };
  const select = { tenant: checkTenant("a"), matchers: [], ...range };
  const [found] = await new IngesterSource(testbed.ingester).streams(select);
  await testbed.lifecycle.flusher.flush();
  for (const [time] of rows) await testbed.push("a", "y", [[time, "other"]]);
  await testbed.lifecycle.flusher.flush();
  await testbed.wait(10);
  const blocks = await Promise.all((await found!.spans[0]!.open()).map((handle) => handle.read()));
  assert.deepEqual(
    blocks.flatMap((rows) => toRowTuples({ labels: [], labelText: "", rows })),
    rows,
  );
  query.abort();
  await testbed.wait(10);
  assert.deepEqual(await testbed.disk.list("parts"), []);
});
