import assert from "node:assert/strict";
import { test } from "node:test";
import { Turns } from "./turns.ts";

/** A loop in which a turn takes 4 ms. `work` takes so many turns, one after the other, each noted by its letter. */
function given() {
  const state = { ms: 0, order: "" };
  const due: { atMs: number; run: () => void }[] = [];
  const after = (ms: number, run: () => void) => void due.push({ atMs: state.ms + ms, run });
  const turns = new Turns({ ticksMs: () => state.ms, nextRound: (run) => after(0, run), after });
  const work = (letter: string, count: number, done = () => {}, owner = {}) => {
    turns.take(owner, () => {
      state.ms += 4;
      state.order += letter;
      if (count > 1) work(letter, count - 1, done, owner);
      else done();
    });
  };
  /** With a head start, after a wait for a file. */
  const needle = (letter: string, count: number, { waitMs = 0, done = () => {} } = {}) => {
    const owner = {};
    const end = turns.headStart([owner]);
    const over = () => {
      end();
      done();
    };
    after(waitMs, () => work(letter, count, over, owner));
  };
  const run = () => {
    while (due.length > 0) {
      const next = due.sort((a, b) => a.atMs - b.atMs).shift()!;
      state.ms = Math.max(state.ms, next.atMs);
      next.run();
    }
    return state.order;
  };
  return { state, work, needle, run };
}

test("without a head start work takes turns", () => {
  const { work, run } = given();
  work("a", 3);
  work("b", 3);
  assert.equal(run(), "ababab");
});

test("a head start has all turns, and long work shares them after it", () => {
  const short = given();
  short.work("a", 2);
  short.needle("N", 5);
  assert.equal(short.run(), "NNNNNaa");

  const long = given();
  long.work("a", 3);
  long.needle("N", 34);
  assert.match(long.run(), /^N{30}(aN|Na){3}N$/);
});

test("others wait while it reads a file, but not for a slow store", () => {
  const disk = given();
  disk.work("a", 3);
  disk.needle("N", 2, { waitMs: 5 });
  assert.equal(disk.run(), "NNaaa");

  const remote = given();
  remote.work("a", 3);
  remote.needle("N", 2, { waitMs: 50 });
  assert.equal(remote.run(), "aaaNN");
});

test("who comes during a head start shares it", () => {
  const { work, needle, run } = given();
  work("a", 2);
  needle("N", 2);
  needle("M", 4);
  assert.equal(run(), "NMNMMMaa");
});

test("needles that never cease leave others a part of the time", () => {
  const { state, work, needle, run } = given();
  const again = () => {
    if (state.ms < 4000) needle("N", 5, { done: again });
  };
  work("a", 1000);
  again();
  const first = run().slice(0, 1000);
  assert.ok(first.replaceAll("N", "").length >= 200, first);
});

test("a head start ends with its work, and the next one waits for as long as it took", () => {
  const secondAt = (ms: number) => {
    const { state, work, needle, run } = given();
    needle("N", 5);
    run();
    state.ms = ms;
    work("a", 2);
    needle("M", 2);
    return run();
  };
  assert.equal(secondAt(39), "NNNNNaMaM");
  assert.equal(secondAt(40), "NNNNNMMaa");
});
