/** Tests which streams and lines a DeleteFilter removes, and how it counts them per request. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { blockOf, streamOf, type TestEntry } from "../../logql/stages/testing/blocks.ts";
import type { Block } from "../../model/block.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import type { Tenant } from "../../model/tenant.ts";
import { type DeleteCounts, DeleteFilter } from "./filter.ts";

const SHOP_LABELS = streamOf({ app: "shop", env: "prod" }).labels;
const END_OF_TIME = 2n ** 62n;
const NS_PER_MS = 1_000_000n;

function createRequest(
  query: string,
  startMs: number,
  endMs: number,
  id = "00000001",
): DeleteRequest {
  return {
    tenant: "fake" as Tenant,
    id,
    part: 0,
    query,
    startMs,
    endMs,
    createdMs: 0,
    status: "received",
  };
}

/** Returns the lines that survive the requests. Their timestamps are 1000 ms, 1001 ms and so on. */
function applyRequests(lines: readonly string[], ...requests: DeleteRequest[]): string {
  const entries = lines.map((line, index) => ({ time: BigInt(1000 + index) * NS_PER_MS, line }));
  const deletes = new DeleteFilter(requests).forStream(SHOP_LABELS, 0n, 10_000n * NS_PER_MS);
  const block = blockOf(entries);
  return decodeLines(deletes?.apply(block) ?? block).join(" ");
}

function decodeLines({ rows, text, starts, ends }: Block): string[] {
  const decoder = new TextDecoder();
  return Array.from({ length: rows }, (_, row) =>
    decoder.decode(text.subarray(starts[row], ends[row])),
  );
}

test("apply() removes matching lines within the request's inclusive time range", () => {
  const lines = ["a=1", "b=2", "a=3", "b=4", "a=5"];
  const check = (query: string, startMs: number, endMs: number, remainingLines: string) =>
    assert.equal(applyRequests(lines, createRequest(query, startMs, endMs)), remainingLines, query);
  check('{app="shop"}', 0, 9999, "");
  check('{app="shop"}', 1001, 1003, "a=1 a=5");
  check('{app="shop"}', 1004, 1004, "a=1 b=2 a=3 b=4");
  check('{app="other"}', 0, 9999, "a=1 b=2 a=3 b=4 a=5");
  check('{app=~"sh.*", env!="dev"} |= "a"', 0, 9999, "b=2 b=4");
  check('{app="shop"} != "a"', 0, 9999, "a=1 a=3 a=5");
  check('{app="shop"} | logfmt | a > 1', 0, 1003, "a=1 b=2 b=4 a=5");
  check('{app="shop"} | env="prod" |= "3"', 0, 9999, "a=1 b=2 b=4 a=5");
  check('{app="shop"} | env="dev"', 0, 9999, "a=1 b=2 a=3 b=4 a=5");
  check('{app="shop"} | line_format "x{{.env}}" |= "xprod"', 1000, 1001, "a=3 b=4 a=5");
});

test("apply() covers the whole last millisecond and nothing before the first", () => {
  const entries = [999_999_999n, 1_000_000_000n, 1_000_999_999n, 1_001_000_000n].map((time) => ({
    time,
    line: String(time),
  }));
  const deletes = new DeleteFilter([createRequest('{app="shop"}', 1000, 1000)]).forStream(
    SHOP_LABELS,
    0n,
    END_OF_TIME,
  )!;
  assert.deepEqual(decodeLines(deletes.apply(blockOf(entries))), ["999999999", "1001000000"]);
});

test("apply() filters by structured metadata and preserves it on the remaining rows", () => {
  const entries = ["x", "y", "z"].map((id, index) => ({
    time: BigInt(1000 + index) * NS_PER_MS,
    line: id,
    metadata: [["id", id]] as const,
  }));
  const deletes = new DeleteFilter([createRequest('{app="shop"} | id="y"', 0, 9999)]);
  const remaining = deletes.forStream(SHOP_LABELS, 0n, END_OF_TIME)!.apply(blockOf(entries));
  assert.deepEqual(decodeLines(remaining), ["x", "z"]);
  const { symbols, pairStarts, pairs } = remaining.metadata!;
  // `pairs` alternates name and value symbols, so this reads each row's first metadata value.
  assert.deepEqual(
    [0, 1].map((row) => symbols[pairs[2 * pairStarts[row]! + 1]!]),
    ["x", "z"],
  );
});

test("apply() returns an unmatched block as is, and counts a line for the first request only", () => {
  const block = blockOf(["a", "b", "ab"].map((line) => ({ time: 1000n * NS_PER_MS, line })));
  const first = createRequest('{app="shop"} |= "a"', 0, 9999, "00000001");
  const second = createRequest('{app="shop"} |= "b"', 0, 9999, "00000002");
  const third = createRequest('{app="shop"} |= "c"', 0, 9999, "00000003");
  const counts: DeleteCounts = new Map();
  const deletes = new DeleteFilter([first, second, third]).forStream(SHOP_LABELS, 0n, END_OF_TIME)!;
  assert.equal(deletes.apply(block, counts).rows, 0);
  assert.deepEqual(
    [...counts],
    [
      [first, 2],
      [second, 1],
    ],
  );
  const none = new DeleteFilter([third]).forStream(SHOP_LABELS, 0n, END_OF_TIME)!;
  assert.equal(none.apply(block), block);
});

test("forStream() returns the requests that select the stream and overlap the time range", () => {
  const filter = new DeleteFilter([
    createRequest('{app="shop"}', 1000, 2000, "00000001"),
    createRequest('{app="shop"} |= "x"', 3000, 4000, "00000002"),
    createRequest('{app="other"}', 0, 9999, "00000003"),
  ]);
  const check = (from: bigint, through: bigint) =>
    filter
      .forStream(SHOP_LABELS, from * NS_PER_MS, through * NS_PER_MS)
      ?.requests.map(({ id }) => Number(id));
  assert.deepEqual(check(0n, 999n), undefined);
  assert.deepEqual(check(0n, 1000n), [1]);
  assert.deepEqual(check(2000n, 3000n), [1, 2]);
  assert.deepEqual(check(4001n, 9000n), undefined);
  const deletes = filter.forStream(SHOP_LABELS, 0n, 9999n * NS_PER_MS)!;
  assert.equal(deletes.findCoveringRequest(1000n * NS_PER_MS, 2000n * NS_PER_MS)?.id, "00000001");
  assert.equal(deletes.findCoveringRequest(1000n * NS_PER_MS, 2001n * NS_PER_MS), undefined);
  assert.equal(deletes.findCoveringRequest(999n * NS_PER_MS, 1500n * NS_PER_MS), undefined);
  // A request with a line filter never deletes a range without reading it.
  assert.equal(deletes.findCoveringRequest(3000n * NS_PER_MS, 3500n * NS_PER_MS), undefined);
  assert.equal(deletes.touches(3000n * NS_PER_MS, 3500n * NS_PER_MS), true);
  assert.equal(deletes.touches(2001n * NS_PER_MS, 2999n * NS_PER_MS), false);
});

test("an invalid request deletes nothing and is reported", () => {
  const filter = new DeleteFilter([
    createRequest('{app="shop"} | distinct a', 0, 9999),
    createRequest("{", 0, 9999),
  ]);
  assert.equal(filter.forStream(SHOP_LABELS, 0n, 9999n * NS_PER_MS), undefined);
  assert.equal(filter.problems.length, 2);
  assert.match(
    filter.problems[0]!,
    /^delete request 00000001: distinct looks at more than one line$/,
  );
});

test("apply() agrees with a reference model on random requests and lines", async () => {
  const word = fc.constantFrom("a", "b", "c", "ab", "ca");
  const lineArbitrary = fc.record({ time: fc.integer({ min: 0, max: 50 }), line: word });
  const rule = fc.record({
    needle: fc.option(word, { nil: undefined }),
    app: fc.constantFrom("shop", "other"),
    start: fc.integer({ min: 0, max: 50 }),
    length: fc.integer({ min: 0, max: 30 }),
  });
  await fc.assert(
    fc.property(
      fc.array(lineArbitrary, { maxLength: 40 }),
      fc.array(rule, { maxLength: 5 }),
      (lines, rules) => {
        // Timestamps are multiples of half a millisecond, so that some fall inside a request's last
        // millisecond.
        const entries: TestEntry[] = lines
          .map(({ time, line }) => ({ time: (BigInt(time) * NS_PER_MS) / 2n, line }))
          .sort((a, b) => Number(a.time - b.time));
        const requests = rules.map(({ needle, app, start, length }, index) =>
          createRequest(
            `{app="${app}"}${needle === undefined ? "" : ` |= "${needle}"`}`,
            start,
            start + length,
            String(index),
          ),
        );
        const matches = ({ time, line }: TestEntry, index: number) => {
          const { needle, app, start, length } = rules[index]!;
          const ms = Number(time) / 1e6;
          return (
            app === "shop" &&
            ms >= start &&
            ms < start + length + 1 &&
            (needle === undefined || String(line).includes(needle))
          );
        };
        // This is the index of the first rule that deletes each entry, or -1 if the entry survives.
        const first = entries.map((entry) => rules.findIndex((_, index) => matches(entry, index)));
        const counts: DeleteCounts = new Map();
        const block = blockOf(entries);
        const remaining =
          new DeleteFilter(requests)
            .forStream(SHOP_LABELS, 0n, END_OF_TIME)
            ?.apply(block, counts) ?? block;
        assert.deepEqual(
          decodeLines(remaining),
          entries.filter((_, index) => first[index] === -1).map(({ line }) => line),
        );
        for (const [index, deleteRequest] of requests.entries()) {
          assert.equal(counts.get(deleteRequest) ?? 0, first.filter((one) => one === index).length);
        }
      },
    ),
    { seed: 5, numRuns: 300 },
  );
});
