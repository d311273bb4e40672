/** Of several questions in a row the later ones go to those who were enough for the first. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "../../model/errors.ts";
import { TestIngesters } from "../testing/ingesters.ts";
import { askQuorum } from "./quorum.ts";

const [FIRST, SECOND, THIRD] = ["ingester-0", "ingester-1", "ingester-2"] as const;

function given(ids: readonly string[], ofFirst: () => Promise<string> = async () => FIRST) {
  const { ring, clock } = new TestIngesters(3);
  const [asked, quick] = [[] as string[], new Set(ids)];
  const ask = async ({ id }: { id: string }) => {
    asked.push(id);
    return id === FIRST ? await ofFirst() : id;
  };
  return { clock, asked, quick, answers: askQuorum(ring.everybody("read"), ask, { clock, quick }) };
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
  const { clock, quick, answers } = given([FIRST, THIRD], () => new Promise(() => {}));
  await clock.advance(2000);
  assert.deepEqual(await answers, [THIRD, SECOND]);
  assert.deepEqual([...quick], [THIRD, SECOND]);
});
