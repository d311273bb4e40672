/** Of several questions in a row the later ones go to those who were enough for the first. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "../../model/errors.ts";
import type { RpcPeer } from "../../ports/rpc.ts";
import { TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { Quorum } from "./quorum.ts";

const [FIRST, SECOND, THIRD] = ["ingester-0", "ingester-1", "ingester-2"] as const;

function given(
  ids: readonly string[],
  ofFirst: () => Promise<string> = async () => FIRST,
  set = {},
) {
  const { ring, clock } = new TestIngesters(3);
  const asked: string[] = [];
  const peers = { at: (id: string) => id as unknown as RpcPeer };
  const quorum = new Quorum(() => ({ ...ring.everybody("read"), ...set }), { peers, clock }, {});
  quorum.preferred = new Set(ids);
  const answers = quorum.call(async (peer) => {
    const id = String(peer);
    asked.push(id);
    return id === FIRST ? await ofFirst() : id;
  });
  return { clock, asked, quorum, answers };
}

test("a third member is spared while two answer", async () => {
  const { clock, asked, answers } = given([FIRST, THIRD]);
  assert.equal((await answers).length, 2);
  await clock.advance(10_000);
  assert.deepEqual(asked.sort(), [FIRST, THIRD]);
});

test("it is asked at once when one of them fails, or has left the ring", async () => {
  const { answers } = given([FIRST, THIRD], () => Promise.reject(new Unavailable("gone")));
  assert.deepEqual(await answers, [THIRD, SECOND]);
  assert.equal(given(["ingester-9", THIRD]).asked.length, 3);
});

test("it takes the place of one that hangs, also for the next question", async () => {
  const { clock, quorum, answers } = given([FIRST, THIRD], () => new Promise(() => {}));
  await clock.advance(2000);
  assert.deepEqual(await answers, [THIRD, SECOND]);
  assert.deepEqual([...quorum.preferred], [THIRD, SECOND]);
});

function members(zones: string) {
  const ids = Array.from(zones, (_, index) => `ingester-${index}`);
  return ids.map((id, index) => ({ id, address: id, zone: zones[index] }));
}

test("where one response is enough, members are tried one at a time", async () => {
  const set = { instances: members("aaa"), errorsMax: 2 };
  const { clock, asked, answers } = given([FIRST], () => new Promise(() => {}), set);
  await clock.advance(10_000);
  assert.deepEqual(await answers, [SECOND]);
  assert.deepEqual(asked, [FIRST, SECOND]);
});

test("a zone with a failed member is replaced by all members of another", async () => {
  const set = { instances: members("aabcc"), errorsMax: 0, zonesFailingMax: 1 };
  const fail = () => Promise.reject(new Unavailable("gone"));
  const { answers } = given([FIRST, SECOND, THIRD], fail, set);
  assert.deepEqual(await answers, [SECOND, THIRD, "ingester-3", "ingester-4"]);
  await assert.rejects(given([], fail, { ...set, zonesFailingMax: 0 }).answers, /gone/);
});
