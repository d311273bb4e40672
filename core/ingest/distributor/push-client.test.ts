/**
 * Tests the client that pushes to remote ingesters, including that it sends the same bytes as
 * Loki's distributors.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RECORDED_VERSIONS, recordedCalls } from "../../../fixtures/grpc/calls.ts";
import { pushStream, type RowTuple, toRowTuples } from "../../../fixtures/push/rows.ts";
import { FORWARD_PATH, PUSHER } from "../../cluster/rpc/methods.ts";
import { snappyEncodeBlock } from "../../lib/compress/snappy.ts";
import { BadRequest } from "../../model/errors.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { Pusher } from "../../ports/pusher.ts";
import { servePusher } from "../../server/grpc/ingester-server/pusher.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimRpc } from "../../sim/rpc.ts";
import { decodeProto } from "../codec/decode-proto.ts";
import { encodePush } from "../codec/encode-proto.ts";
import { LabelCache } from "../codec/label-cache.ts";
import { encodePlainPush } from "../codec/push-kernel.ts";
import { createRemotePushers } from "./push-client.ts";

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
      assert.equal(encodePush(streams).toHex(), bytes.toHex());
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

for (const [peerKind, options, paths] of [
  ["lokits", { path: FORWARD_PATH }, ["ours", "ours", "ours"]],
  ["Loki", {}, ["ours", "Loki's", "Loki's", "ours", "Loki's"]],
] as const) {
  test(`a push reaches an ingester of ${peerKind}, and reports how many lines were rejected`, async () => {
    const clock = new SimClock();
    const net = new SimRpc({ clock });
    const rows: RowTuple[] = [
      [5n, "one", { k: "v" }],
      [6n, ""],
    ];
    // The client reads the number of rejected entries, 2, from this text.
    const text = "user 'fake', total ignored: 2 out of 7 for stream: {a=\"b\"}";
    const received: unknown[] = [];
    const ingester: Pusher = {
      push: async (tenant, streams) => {
        received.push([tenant, streams.map((pushed) => [pushed.labelText, toRowTuples(pushed)])]);
        throw new BadRequest(text, { status: 429 });
      },
    };
    net.listen("ingester", servePusher(ingester, options));
    const peer = net.dialer("distributor").connect("ingester");
    const unary = peer.unary.bind(peer);
    const called: string[] = [];
    peer.unary = (path, ...rest) => {
      called.push(path === PUSHER.push.path ? "Loki's" : "ours");
      return unary(path, ...rest);
    };
    const pusher = createRemotePushers(clock, 5000)(peer, "ingester");
    for (const pauseMs of [0, 60_000, 0]) {
      const stream = pushStream({ a: "b" }, rows);
      const message = encodePush([stream]);
      const received = snappyEncodeBlock(message);
      const { streams } = encodePlainPush(message, { readLabels: () => stream, received })!;
      const pushed = pusher.push(SINGLE_TENANT, streams);
      await assert.rejects(pushed, { message: text, status: 429, entries: 2 });
      await clock.advance(pauseMs);
    }
    assert.deepEqual(received, Array(3).fill(["fake", [['{a="b"}', rows]]]));
    assert.deepEqual(called, paths);
  });
}
