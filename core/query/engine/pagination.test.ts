/** Tests that byte-limited pages return every line once, in order, and always make progress. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { newScanStats } from "../../model/stats.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type {
  Direction,
  LineEntry,
  LinesRequest,
  QueryService,
} from "../../ports/query-service.ts";
import { SimClock } from "../../sim/clock.ts";
import { parseCursor, printCursor } from "./cursor.ts";
import { limitPageBytes } from "./pagination.ts";

const LABEL_SET = { labels: [["app", "x"]], metadata: [], parsed: [] } as const;
const NEVER_ABORTED = new AbortController().signal;

/**
 * A fake query service with a line at each timestamp. Every call reports `bytesPerCall` bytes read.
 */
function createFakeService(times: readonly bigint[], bytesPerCall: number): QueryService {
  const lines = (_tenants: unknown, request: LinesRequest) => {
    const isForward = request.direction === "forward";
    const after = request.cursor ? parseCursor(request.cursor, request) : undefined;
    // The number of lines at the cursor's timestamp that earlier pages returned.
    let skip = after?.count ?? 0;
    const remaining = times
      .filter((time) => time >= request.start && time < request.end)
      .filter((time) => !after || (isForward ? time >= after.time : time <= after.time))
      .sort((a, b) => Number(isForward ? a - b : b - a))
      .filter((time) => !(time === after?.time && skip-- > 0));
    const scan = { ...newScanStats(), decompressedBytes: bytesPerCall };
    const returned = remaining.slice(0, request.limit);
    const last = returned.at(-1) ?? 0n;
    const count = returned.filter((time) => time === last).length;
    const seen = last === after?.time ? after.count : 0;
    return {
      scan,
      batches: (async function* () {
        yield returned.map((time): LineEntry => ({ time, line: `${time}`, labels: LABEL_SET }));
      })(),
      cursor: () =>
        remaining.length > returned.length
          ? printCursor({ time: last, count: count + seen }, request)
          : undefined,
    };
  };
  return {
    lines,
    prepare: () => ({
      kind: "limited",
      run: () => assert.fail("a page must be read through lines()"),
    }),
  } as unknown as QueryService;
}

/** Follows cursors to the end, with a limit of 1000 bytes per page. */
async function readAllPages(
  times: readonly bigint[],
  direction: Direction,
  { limit, bytesPerCall }: { limit: number; bytesPerCall: number },
) {
  const prepare = limitPageBytes({
    query: createFakeService(times, bytesPerCall),
    clock: new SimClock(),
    maxBytes: 1000,
  });
  const allLines: string[] = [];
  // An empty cursor requests the first page.
  let cursor = "" as string | undefined;
  let pageCount = 0;
  while (cursor !== undefined) {
    assert.ok(++pageCount < 200, "pagination must terminate");
    const response = await prepare([SINGLE_TENANT], {
      kind: "range",
      query: '{app="x"}',
      start: 0n,
      end: 10_000n,
      stepMs: 1,
      interval: 0n,
      limit,
      direction,
      cursor,
    } as const).run(NEVER_ABORTED);
    assert.equal(response.result.kind, "streams");
    const lines = response.result.streams.flatMap(({ entries }) => entries);
    assert.ok(lines.length <= limit);
    allLines.push(...lines.map(({ line }) => line));
    cursor = response.cursor;
  }
  return { allLines, pageCount };
}

test("every line is returned once for any line and byte limit", async () => {
  // The timestamps include duplicates, both ends of the range, and the end of the first forward
  // slice at 157.
  const times = [0n, 1n, 5n, 5n, 5n, 156n, 157n, 158n, 5000n, 5000n, 9998n, 9999n];
  const forward = times.map(String);
  for (const limit of [1, 2, 3, 100]) {
    // The page's 1000 bytes are used up never, after three slices, or after one.
    for (const bytesPerCall of [1, 400, 5000]) {
      assert.deepEqual(
        (await readAllPages(times, "forward", { limit, bytesPerCall })).allLines,
        forward,
      );
      const backward = await readAllPages(times, "backward", { limit, bytesPerCall });
      assert.deepEqual(backward.allLines, forward.toReversed());
    }
  }
});

test("a search without matches still ends its pages at the byte limit", async () => {
  assert.equal((await readAllPages([], "backward", { limit: 10, bytesPerCall: 1 })).pageCount, 1);
  const { allLines, pageCount } = await readAllPages([], "backward", {
    limit: 10,
    bytesPerCall: 600,
  });
  assert.deepEqual(allLines, []);
  assert.ok(pageCount > 1);
});
