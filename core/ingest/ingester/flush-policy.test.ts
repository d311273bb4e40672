import assert from "node:assert/strict";
import { test } from "node:test";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { toPushedStream } from "../../query/engine/scan/memory-scanner.ts";
import { TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { findStreamsToFlush } from "./flush-policy.ts";

test("a forced flush has the same order on replicas that got their streams in different orders", async () => {
  const { clock, members } = new TestIngesters(2);
  const entries = [{ time: clock.now(), line: "line", metadata: [] }];
  const streams = Array.from({ length: 10 }, (_, pod) =>
    toPushedStream(createLabels({ pod: `${pod}` }), entries),
  );
  const orders: string[][] = [];
  for (const { ingester } of members) {
    for (const stream of streams) {
      await ingester.push(SINGLE_TENANT, [stream]);
      await clock.advance(1);
    }
    streams.reverse();
    const options = { force: true, pacer: new Pacer(clock), onEmptyStream() {} };
    const due = await findStreamsToFlush(ingester.instances(), ingester.deps, options);
    orders.push(due.map(({ stream }) => stream.labelText));
  }
  assert.equal(orders[0]!.length, streams.length);
  assert.deepEqual(orders[0], orders[1]);
});
