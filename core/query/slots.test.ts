/** Queries with `pattern` over access logs: by the columns of a layout they give what the lines give. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { rounds } from "../../fixtures/rounds.ts";
import { ask, EPOCH, MEMORY, querierOf, SECOND } from "../http/testing/kept-lines.ts";
import { labelsOf } from "../labels/labels.ts";
import { SINGLE_TENANT } from "../model/tenant.ts";
import type { Querier } from "./service.ts";
import type { TestEntry } from "./testing/memory-scanner.ts";

const SEED = 20261226;
const STORED = { ...MEMORY, blockSize: 600, flushed: 10, skips: true };

function entriesOf(lines: readonly string[]): TestEntry[] {
  return lines.map((line, index) => ({
    ...{ labels: labelsOf({ app: "x" }), metadata: [], line },
    time: EPOCH + BigInt(1 + 50 * index) * 1_000_000n,
  }));
}

/** One in forty is what nginx writes of something that is no request. */
const ACCESS = entriesOf(
  Array.from({ length: 400 }, (_, n) => {
    const request = n % 40 === 7 ? "-" : `${n % 3 === 0 ? "POST" : "GET"} /cart/${n} HTTP/1.1`;
    const [user, status] = [n % 5 === 0 ? "alice" : "-", n === 300 ? 503 : 200 + (n % 2)];
    return `10.0.0.${n % 9} - ${user} [28/Oct/2023:03:00:00 +0000] "${request}" ${status} ${n} "-" "curl/8 (${n})"`;
  }),
);
const NGINX = '<ip> - <user> [<_>] "<method> <path> HTTP/1.1" <status> <size> <rest>';

async function blocksRead(querier: Querier, query: string): Promise<number> {
  const times = { start: EPOCH, end: EPOCH + 60n * SECOND, stepMs: 15_000, interval: 0n };
  const request = { kind: "range", query, ...times, limit: 1000, direction: "forward" } as const;
  const { stats } = await querier.prepare([SINGLE_TENANT], request).run(AbortSignal.any([]));
  return stats.scan.blocksRead;
}

test("captures of few values are counted without any text; of others the text is read", async () => {
  const [plain, stored] = [
    await querierOf(ACCESS, MEMORY),
    await querierOf(ACCESS, STORED, 1 << 20),
  ];
  const lines = `{app="x"} | pattern \`${NGINX}\``;
  const all = await blocksRead(stored, lines);
  for (const [query, blocks] of [
    [`sum by (status) (count_over_time(${lines} | method="POST" [15s]))`, 0],
    [`sum by (ip, user) (bytes_rate(${lines} | status > 200 | __error__="" [15s]))`, 0],
    [`max_over_time(${lines} | unwrap status | __error__="" [15s]) by (method)`, 0],
    [`${lines} | status="503"`, 1],
    [`sum by (path) (count_over_time(${lines} [15s]))`, all],
    [`sum by (rest) (count_over_time(${lines} [15s]))`, all],
  ] as const) {
    assert.deepEqual(await ask(stored, query), await ask(plain, query), query);
    assert.equal(await blocksRead(stored, query), blocks, query);
  }
});

/** Of so few signs that the literals of a pattern turn up where they are not meant. */
const word = fc.string({ unit: fc.constantFrom(..."a-x:é\ufeff"), minLength: 1, maxLength: 3 });
const separator = fc.constantFrom(" ", " ", " ", "  ", ' "', '" ', " [", "] ", "\t");
const slot = fc.record({
  values: fc.array(word, { minLength: 1, maxLength: 3 }),
  after: separator,
  /** What a pattern makes of it. */
  as: fc.constantFrom("named", "named", "named", "unnamed", "literal", "joined", "inside"),
});
const table = fc.record({
  head: fc.constantFrom("", "", "["),
  slots: fc.array(slot, { minLength: 3, maxLength: 7 }),
  draws: fc.array(fc.nat(1 << 20), { minLength: 20, maxLength: 45 }),
  names: fc.shuffledSubarray(["a", "b", "c", "d", "app", "app_extracted", "e"], { minLength: 7 }),
});

test("columns of slots give what the lines give, whatever the pattern", async () => {
  let withoutText = 0;
  const property = fc.asyncProperty(table, async ({ head, slots, draws, names }) => {
    const lines = draws.map((draw, row) => {
      const parts = slots.map(
        ({ values, after }, at) => values[(draw >> at) % values.length] + after,
      );
      const line = `${head}${parts.join("")}${row} - a`;
      return draw % 31 === 30 ? line.slice(draw % 5, draw % 11) : line;
    });
    const parts = slots.map(({ values: [first], after, as }, at) => {
      if (as === "literal") return first + after;
      if (as === "inside") return `<${names[at]}>${first!.at(-1)}${after}`;
      return as === "joined" ? "" : `<${as === "named" ? names[at] : "_"}>${after}`;
    });
    const log = `{app="x"} | pattern \`${head}${parts.join("")}<rest>\``;
    const given = entriesOf(lines);
    const [plain, stored] = [
      await querierOf(given, MEMORY),
      await querierOf(given, STORED, 1 << 20),
    ];
    const counted = `sum by (a, b, app_extracted) (count_over_time(${log} [15s]))`;
    for (const query of [counted, `${log} | ${names[1]}="${slots[1]!.values.at(-1)}"`])
      assert.deepEqual(await ask(stored, query), await ask(plain, query), query);
    if ((await blocksRead(stored, counted)) === 0) withoutText++;
  });
  await fc.assert(property, { seed: SEED, numRuns: rounds(300) });
  assert.ok(withoutText > rounds(60), `${withoutText} went by columns`);
});
