import assert from "node:assert/strict";
import { test } from "node:test";
import { chooseCopies } from "./choose-copies.ts";

const REPLICATION = { replicationFactor: 3, zoneAware: false };
const toMember = (id: string) => ({ id, address: id, zone: "" });

/** Each member's copy of one stream is given by its number of rows, in the order of their ranks. */
function choose(rowsByMember: Record<string, number>, gaps: readonly string[] = []): string {
  const listings = Object.entries(rowsByMember).map(([id, rows], rank) => ({
    member: toMember(id),
    summaries: [{ token: 1, rank, rows, a: rows, b: 0 }],
  }));
  const [group] = chooseCopies(listings.toReversed(), gaps.map(toMember), REPLICATION);
  return group!.map((copy) => copy.listing.member.id + (copy.replacesFirst ? "!" : "")).join();
}

test("the owner alone is read if the others confirm it, or only one has less", () => {
  assert.equal(choose({ a: 5, b: 5, c: 5 }), "a");
  assert.equal(choose({ a: 5, b: 4, c: 5 }), "a");
  assert.equal(choose({ a: 5, b: 5 }, ["c"]), "a");
});

test("a smaller copy is read too if it may have a line that was acknowledged", () => {
  assert.equal(choose({ a: 5, b: 4, c: 4 }), "a,b");
  assert.equal(choose({ a: 5, b: 4 }, ["c"]), "a,b");
  assert.equal(choose({ a: 5, b: 4, c: 3 }), "a,c");
});

test("a larger copy is always read, and replaces only an owner that acknowledged nothing alone", () => {
  assert.equal(choose({ a: 4, b: 5, c: 5 }), "a,b!");
  assert.equal(choose({ a: 4, b: 5, c: 4 }), "a,b");
  assert.equal(choose({ a: 4, b: 5 }, ["c"]), "a,b");
  assert.equal(choose({ a: 4, b: 3, c: 5 }), "a,c");
});

test("copies without a digest are all read", () => {
  assert.equal(choose({ a: -1, b: -1, c: -1 }), "a,b,c");
});
