/** Tests live tailing across replicated ingesters on a simulated network. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { PeerPool } from "../../cluster/rpc/peer-pool.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { parseLogQuery } from "../../logql/syntax/parse.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { TailBatch } from "../../ports/tail.ts";
import { TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { toPushedStream } from "../engine/scan/memory-scanner.ts";
import { tail } from "../engine/tail.ts";
import { tailIngesters } from "./tail-ingesters.ts";

test("a tail deduplicates replicas and connects to an ingester that recovers", async () => {
  const { members, ring, net, clock, links } = new TestIngesters(3);
  const dialer = net.dialer("querier");
  const peers = new PeerPool({ dialer, clock, checkIntervalMs: 0, checkTimeoutMs: 0 });
  let offsetNs = 0;
  const push = async (line: string, to: readonly number[]) => {
    const time = clock.now() + BigInt(offsetNs++);
    const stream = toPushedStream([["app", "a"]], [{ time, line, metadata: [] }]);
    for (const member of to) {
      await members[member]!.ingester.push(SINGLE_TENANT, [stream]);
    }
  };
  links.set("ingester-2", "refused");
  const matchers = [{ name: "app", op: "=", value: "a" }] as const;
  const subscription = tailIngesters({
    ring,
    peers,
    clock,
    memory: new MemoryBudget().holder("queries"),
  })(SINGLE_TENANT, { matchers });
  await clock.advance(10);
  await push("one", [0, 1, 2]);
  await push("two", [1, 2]);
  await clock.advance(10);
  const takeLines = () =>
    subscription
      .take()
      .rows.flatMap(({ block }) =>
        Array.from(block.starts, (start, row) => fromUtf8(block.text, start, block.ends[row]!)),
      )
      .sort();
  assert.deepEqual(takeLines(), ["one", "two"]);
  links.clear();
  // The tail reconnects every five seconds.
  await clock.advance(5000);
  await push("three", [2]);
  await clock.advance(10);
  assert.deepEqual(takeLines(), ["three"]);
  subscription.close();
  await clock.advance(10);
  assert.equal(members[0]!.ingester.tailers.count(SINGLE_TENANT), 0);
});

/** Returns the first batch of a delayed tail, after one push of 10 MB in which two lines are errors. */
async function tailBusyStream(query: string, ingester: "local" | "remote") {
  const { members, ring, net, clock } = new TestIngesters(2);
  const dialer = net.dialer("querier");
  const peers = new PeerPool({ dialer, clock, checkIntervalMs: 0, checkTimeoutMs: 0 });
  const { tailers } = members[0]!.ingester;
  const batches = tail({
    tenant: SINGLE_TENANT,
    expr: parseLogQuery(query),
    request: { query, start: 0n, limit: 100, delayMs: 5000 },
    follow:
      ingester === "local"
        ? tailers.follow.bind(tailers)
        : tailIngesters({ ring, peers, clock, memory: new MemoryBudget().holder("queries") }),
    history: async () => ({ kind: "streams", streams: [] }),
    clock,
    signal: new AbortController().signal,
  });
  const first = batches.next();
  await clock.advance(10);
  const entries = Array.from({ length: 100 }, (_, n) => ({
    time: clock.now() + BigInt(n),
    line: `n=${n} status=${n % 50 === 49 ? 500 : 200} text=${"x".repeat(100_000)}`,
    metadata: [],
  }));
  const stream = toPushedStream([["app", "a"]], entries);
  for (const member of members) await member.ingester.push(SINGLE_TENANT, [stream]);
  await clock.advance(6000);
  const batch: TailBatch = (await first).value;
  await batches.return(undefined);
  return { lines: batch.entries.map(({ line }) => line), dropped: batch.dropped?.length ?? 0 };
}

for (const ingester of ["local", "remote"] as const) {
  test(`a ${ingester} ingester filters a tail before it queues, and leaves the lines unchanged`, async () => {
    const query = '{app="a"} | logfmt n, status | status >= 500 | line_format "line {{.n}}"';
    assert.deepEqual(await tailBusyStream(query, ingester), {
      lines: ["line 49", "line 99"],
      dropped: 0,
    });
  });

  test(`a tail reports the lines that a ${ingester} ingester drops`, async () => {
    const { lines, dropped } = await tailBusyStream('{app="a"}', ingester);
    assert.ok(dropped > 0);
    assert.equal(lines.length + dropped, 100);
  });
}
