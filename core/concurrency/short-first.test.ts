import assert from "node:assert/strict";
import { test } from "node:test";
import { ShortFirst } from "./short-first.ts";

const [a, b] = [{}, {}];

function served(queue: ShortFirst<string>): string {
  let order = "";
  while (!queue.isEmpty) {
    const [owner, item] = queue.take();
    queue.charge(owner, 1);
    order += item;
  }
  return order;
}

test("who has had less goes first, and the items of each keep their order", () => {
  const queue = new ShortFirst<string>();
  queue.charge(a, 100);
  for (const item of "abcd") queue.add(a, item);
  for (const item of "1234") queue.add(b, item);
  assert.equal(served(queue), "123a4bcd");
});

test("equals take turns", () => {
  const queue = new ShortFirst<string>();
  for (const item of "abc") queue.add(a, item);
  for (const item of "123") queue.add(b, item);
  assert.equal(served(queue), "a1b2c3");
});

test("new work that never ceases leaves long work every fourth time", () => {
  const queue = new ShortFirst<string>();
  queue.charge(a, 100);
  for (let index = 0; index < 100; index++) queue.add(a, "long");
  const taken = Array.from({ length: 40 }, (_, index) => {
    if (index % 4 < 3) queue.add(index % 2 === 0 ? {} : undefined, "new");
    return queue.take()[1];
  });
  assert.equal(taken.filter((item) => item === "long").length, 10);
});

test("what is removed is not given, and what is not there is forgiven", () => {
  const queue = new ShortFirst<string>();
  for (const item of "abc") queue.add(a, item);
  queue.add(b, "1");
  queue.remove(a, "b");
  queue.remove(b, "1");
  queue.remove(b, "1");
  queue.remove(a, "x");
  assert.equal(served(queue), "ac");
});
