import assert from "node:assert/strict";
import { test } from "node:test";
import { ChunkCache } from "./chunk-cache.ts";

/** A store of things by name, each as large as its name says, that answers when it is told to. */
function given(bytesMax: number) {
  const cache = new ChunkCache<{ size: number }>(bytesMax);
  const asked: { key: string; signal: AbortSignal; answer: (error?: Error) => void }[] = [];
  const get = (key: string, signal?: AbortSignal) =>
    cache.get(
      key,
      (own) =>
        new Promise((resolve, reject) => {
          const size = Number(key.slice(1));
          const answer = (error?: Error) =>
            error === undefined ? resolve(size === 0 ? undefined : { size }) : reject(error);
          asked.push({ key, signal: own, answer });
        }),
      signal,
    );
  const fetched = async (key: string): Promise<number> => {
    const before = asked.length;
    const found = get(key);
    for (const one of asked.slice(before)) one.answer();
    await found;
    return asked.length - before;
  };
  return { cache, asked, get, fetched };
}

test("who asks for the same at once shares a fetch, and finds it there later", async () => {
  const { asked, get, fetched } = given(100);
  const all = [get("a5"), get("a5"), get("a5")];
  assert.equal(asked.length, 1);
  asked[0]!.answer();
  assert.deepEqual(await Promise.all(all), [{ size: 5 }, { size: 5 }, { size: 5 }]);
  assert.equal(await fetched("a5"), 0);
});

test("what was not used for longest goes when there is too much", async () => {
  const { cache, fetched } = given(100);
  for (const key of ["a40", "b40", "a40", "c40"]) await fetched(key);
  assert.deepEqual([await fetched("a40"), await fetched("c40"), await fetched("b40")], [0, 0, 1]);
  cache.forget("b40");
  assert.equal(await fetched("b40"), 1);
  // What is larger than all the space is given and not kept.
  assert.deepEqual([await fetched("d500"), await fetched("d500")], [1, 1]);
});

test("neither a failure nor what is not there is kept", async () => {
  const { asked, get, fetched } = given(100);
  const failed = get("a5");
  asked[0]!.answer(new Error("away"));
  await assert.rejects(failed, /away/);
  assert.equal(await fetched("a5"), 1);
  assert.deepEqual([await fetched("n0"), await fetched("n0")], [1, 1]);
});

test("a fetch goes on while somebody wants it, and is called off with the last who leaves", async () => {
  const { asked, get } = given(100);
  const [one, two] = [new AbortController(), new AbortController()];
  const [first, second] = [get("a5", one.signal), get("a5", two.signal)];
  one.abort(new Error("enough"));
  await assert.rejects(first, /enough/);
  assert.equal(asked[0]!.signal.aborted, false);
  two.abort(new Error("enough too"));
  await assert.rejects(second, /enough too/);
  assert.equal(asked[0]!.signal.aborted, true);
  const again = get("a5");
  assert.equal(asked.length, 2);
  asked[1]!.answer();
  assert.deepEqual(await again, { size: 5 });
});
