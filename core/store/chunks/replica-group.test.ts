import assert from "node:assert/strict";
import { test } from "node:test";
import { labelsOf } from "../../labels/labels.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import { newScanStats } from "../../model/stats.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { LogSource } from "../../ports/log-source.ts";
import { ReplicaGroup } from "./replica-group.ts";

/** A member that knows streams by name, with so many bytes each; or fails at everything. */
function member(known: Readonly<Record<string, number>> | Error): LogSource {
  const answer = async <T>(give: (known: Readonly<Record<string, number>>) => T): Promise<T> => {
    if (known instanceof Error) throw known;
    return give(known);
  };
  const streamOf = (app: string) => ({
    labels: labelsOf({ app }),
    fingerprint: BigInt(app.length),
  });
  return {
    streams: () =>
      answer((own) => Object.keys(own).map((app) => ({ stream: streamOf(app), spans: [] }))),
    labelNames: () => answer(() => ["app"]),
    labelValues: () => answer((own) => Object.keys(own).sort()),
    series: () => answer((own) => Object.keys(own).map(streamOf)),
    volume: () =>
      answer((own) =>
        Object.entries(own).map(([app, bytes]) => {
          return { stream: streamOf(app), chunks: 1, entries: bytes, bytes };
        }),
      ),
  };
}

function given(...members: (Readonly<Record<string, number>> | Error)[]) {
  const replicas = members.map((known, index) => ({ name: `m-${index}`, source: member(known) }));
  const stats = newScanStats();
  const select = { tenant: SINGLE_TENANT, matchers: [], from: 0n, through: 9n, stats };
  return { group: new ReplicaGroup(replicas, 2), select, stats };
}

test("what several members hold counts once", async () => {
  const { group, select } = given({ a: 10, bb: 5 }, { a: 12 }, { bb: 5, ccc: 1 });
  const volumes = (await group.volume(select)).map(({ stream, bytes }) => [
    stream.labels[0]![1],
    bytes,
  ]);
  assert.deepEqual(volumes.sort(), [
    ["a", 12],
    ["bb", 5],
    ["ccc", 1],
  ]);
  assert.deepEqual(await group.labelValues(select, "app"), ["a", "bb", "ccc"]);
  assert.equal((await group.series(select)).length, 3);
});

test("a member that is away is told of while the others are enough, and ends the query when not", async () => {
  const away = new Unavailable("connection refused");
  const two = given({ a: 1 }, away, { a: 1 });
  assert.equal((await two.group.streams(two.select)).length, 2);
  assert.deepEqual(two.stats.warnings, ["m-1: connection refused"]);
  const one = given({ a: 1 }, away, away);
  await assert.rejects(one.group.streams(one.select), (error) => {
    assert.ok(error instanceof Unavailable);
    assert.match(error.message, /^1 of 3 members answered, 2 are needed: m-1: .*; m-2: /);
    return true;
  });
  const wrong = given({ a: 1 }, new BadRequest("too many chunks"), { a: 1 });
  await assert.rejects(wrong.group.streams(wrong.select), BadRequest);
});
