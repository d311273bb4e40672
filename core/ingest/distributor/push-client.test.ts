/**
 * Tests the client that pushes to remote ingesters, including that it sends the same bytes as
 * Loki's distributors.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RECORDED_VERSIONS, recordedCalls } from "../../../fixtures/grpc/calls.ts";
import { pushStream, toRowTuples } from "../../../fixtures/push/rows.ts";
import { PUSHER } from "../../cluster/rpc/methods.ts";
import { toHex } from "../../lib/bytes/binary-text.ts";
import { BadRequest } from "../../model/errors.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { servePusher } from "../../server/grpc/ingester-server/pusher.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimRpc } from "../../sim/rpc.ts";
import { decodeProto } from "../codec/decode-proto.ts";
import { encodePush } from "../codec/encode-proto.ts";
import { LabelCache } from "../codec/label-cache.ts";
import { remotePusher } from "./push-client.ts";

test("recorded pushes re-encode to identical bytes", () => {
  const labels = new LabelCache();
  let count = 0;
  for (const version of RECORDED_VERSIONS) {
    for (const { path, messages } of recordedCalls(version)) {
      const [push] = messages;
      if (path !== PUSHER.push.path || push === undefined) continue;
      const { bytes } = push;
      const streams = decodeProto(bytes).map(({ labelText, rows }) => {
        const set = labels.get(labelText);
        return { labels: set.labels, labelText: set.text, rows };
      });
      assert.equal(toHex(encodePush(streams)), toHex(bytes));
      count++;
    }
  }
  assert.ok(count > 20);
});

test("negative and extreme timestamps round-trip exactly", () => {
  const times = [0n, 1n, 999_999_999n, 2n ** 63n - 1n, -1n, -1_500_000_000n];
  const stream = pushStream(
    { a: "b" },
    times.map((_, at) => [BigInt(at), `${at}`]),
  );
  stream.rows.times.set(times);
  const [decoded] = decodeProto(encodePush([stream]));
  assert.deepEqual([...decoded!.rows.times], times);
});

test("remotePusher() delivers lines and reports how many were rejected", async () => {
  const net = new SimRpc({ clock: new SimClock() });
  const stream = pushStream({ a: "b" }, [
    [5n, "one", { k: "v" }],
    [6n, ""],
  ]);
  // The client reads the number of rejected entries, 2, from this text.
  const text = "user 'fake', total ignored: 2 out of 7 for stream: {a=\"b\"}";
  let received: unknown;
  net.listen(
    "ingester",
    servePusher({
      push: async (tenant, streams) => {
        received = [tenant, streams.map((pushed) => [pushed.labelText, toRowTuples(pushed)])];
        throw new BadRequest(text, { status: 429 });
      },
    }),
  );
  const pusher = remotePusher(net.dialer("distributor").connect("ingester"), 5000);
  await assert.rejects(pusher.push(SINGLE_TENANT, [stream]), {
    message: text,
    status: 429,
    entries: 2,
  });
  assert.deepEqual(received, ["fake", [['{a="b"}', toRowTuples(stream)]]]);
});
