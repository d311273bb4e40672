import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { CopySummaries, type Digest, SUMMARY_BYTES } from "../../model/digests.ts";
import { Random } from "../../sim/random.ts";
import { type Copy, chooseCopies, confirmCopies } from "./choose-copies.ts";

const REPLICATION = { replicationFactor: 3, zoneAware: false };
const toMember = (id: string) => ({ id, address: id, zone: "" });

/** Each member's copy of one stream is given by its number of rows, in the order of their ranks. */
function choose(
  rowsByMember: Record<string, number>,
  gaps: readonly string[] = [],
  latest?: Digest,
): string {
  const listings = Object.entries(rowsByMember).map(([id, rows], rank) => ({
    member: toMember(id),
    summaries: [{ token: 1, rank, rows, a: rows, b: 0, latest }],
  }));
  const [group] = chooseCopies(listings.toReversed(), gaps.map(toMember), REPLICATION);
  return group!
    .map((copy) => copy.listing.member.id + (copy.replacesFirst ? "!" : copy.isAhead ? "+" : ""))
    .join();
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

test("a larger copy at rest is always read, and replaces only an owner that acknowledged nothing alone", () => {
  assert.equal(choose({ a: 4, b: 5, c: 5 }), "a,b!");
  assert.equal(choose({ a: 4, b: 5, c: 4 }), "a,b");
  assert.equal(choose({ a: 4, b: 5 }, ["c"]), "a,b");
  assert.equal(choose({ a: 4, b: 3, c: 5 }), "a,c");
});

test("a copy that differs by a push in flight is read only if that may have been acknowledged", () => {
  const chooseInFlight = (rows: Record<string, number>, gaps: string[] = []) =>
    choose(rows, gaps, { a: 1, b: 0 });
  assert.equal(chooseInFlight({ a: 5, b: 4, c: 4 }), "a");
  assert.equal(chooseInFlight({ a: 5, b: 4 }, ["c"]), "a");
  assert.equal(chooseInFlight({ a: 4, b: 5, c: 4 }), "a");
  assert.equal(chooseInFlight({ a: 4, b: 5, c: 5 }), "a,b+");
  assert.equal(chooseInFlight({ a: 4, b: 5 }, ["c"]), "a,b+");
  // Here b may have acknowledged a line together with a, which c then lacks.
  assert.equal(chooseInFlight({ a: 4, b: 3, c: 9, d: 9 }), "a,c");
  assert.equal(chooseInFlight({ a: 4, b: 5, c: 2 }), "a,b+");
  // Several pushes may be in flight.
  assert.equal(chooseInFlight({ a: 4, b: 3, c: 9 }), "a");
  assert.equal(chooseInFlight({ a: 4, b: 4, c: 9 }), "a");
  assert.equal(chooseInFlight({ a: 4, b: 5, c: 9 }), "a,b+");
  assert.equal(chooseInFlight({ a: 4, b: 9, c: 9 }), "a,b!");
  assert.equal(chooseInFlight({ a: 4, b: 9 }, ["c"]), "a,b");
  assert.equal(chooseInFlight({ a: 4, b: 7, c: 9 }), "a,c");
});

test("copies without a digest are all read", () => {
  assert.equal(choose({ a: -1, b: -1, c: -1 }), "a,b,c");
});

test("packed summaries lead to the same copies as objects", () => {
  for (let seed = 1; seed <= rounds(200); seed++) {
    const random = new Random(seed);
    // Some tokens are shared, and some streams have two owners or none.
    const tokens = Array.from({ length: random.int(0, 60) }, () => random.int(-100, 100) << 20);
    const plain = ["a", "b", "c"].map((id, member) => ({
      member: toMember(id),
      summaries: tokens.flatMap((token, stream) => {
        const rank = random.chance(0.1) ? random.int(0, 3) : (member + stream) % 3;
        const rows = random.chance(0.2) ? random.int(-1, 8) : 5;
        const latest = random.chance(0.5) ? { a: 0, b: 1 } : undefined;
        return random.chance(0.1) ? [] : { token, rank, rows, a: stream, b: rows, latest };
      }),
    }));
    const packed = plain.map(({ member, summaries: objects }) => {
      const summaries = new CopySummaries(new ArrayBuffer(SUMMARY_BYTES * objects.length));
      for (const [position, summary] of objects.entries()) summaries.set(position, summary);
      return { member, summaries };
    });
    const gaps = random.chance(0.3) ? [toMember("d")] : [];
    const print = (group: readonly Copy<{ member: { id: string } }>[]) =>
      group
        .map(
          (copy) => `${copy.listing.member.id}${copy.position}${copy.replacesFirst}${copy.isAhead}`,
        )
        .join();
    const { confirmed, others } = confirmCopies(packed, gaps, REPLICATION);
    const owned = [...confirmed].flatMap(([listing, positions]) =>
      positions.map((position) => [{ listing, position }]),
    );
    assert.ok(owned.every(([copy]) => copy!.listing.summaries.rank(copy!.position) === 0));
    assert.deepEqual(
      [...owned, ...others].map(print).sort(),
      chooseCopies(plain, gaps, REPLICATION).map(print).sort(),
      `seed ${seed}`,
    );
  }
});

test("a replica that lacks the digests of very many copies is left out", () => {
  const listings = ["a", "b", "c"].map((id, index) => {
    const summaries = new CopySummaries(new ArrayBuffer(SUMMARY_BYTES * 3000));
    for (let token = 0; token < 3000; token++)
      summaries.set(token, {
        token,
        rank: (token + index) % 3,
        rows: id === "a" ? -1 : 5,
        a: 5,
        b: 0,
      });
    return { member: toMember(id), summaries };
  });
  const { confirmed, others } = confirmCopies(listings, [], REPLICATION);
  assert.deepEqual(
    listings.map((listing) => confirmed.get(listing)!.length),
    [0, 1000, 1000],
  );
  assert.deepEqual(
    others.flat().map(({ listing }) => listing.member.id),
    Array(1000).fill("b"),
  );
  // Without one of the others, it is needed for a quorum.
  assert.equal(confirmCopies(listings, [toMember("b")], REPLICATION).others.flat().length, 6000);
});

test("a replica with very many larger copies is left out, if the others are a quorum", () => {
  /** Member c has more of each stream. The others have released every fourth entirely. */
  const listRead = (streams: number, gaps: readonly string[] = [], replication = REPLICATION) => {
    const listings = ["a", "b", "c"].map((id, rank) => {
      const tokens = Array.from({ length: streams }, (_, token) => token);
      const held = tokens.filter((token) => id === "c" || token % 4 > 0);
      const summaries = new CopySummaries(new ArrayBuffer(SUMMARY_BYTES * held.length));
      const rows = id === "c" ? 9 : 1;
      for (const [at, token] of held.entries())
        summaries.set(at, { token, rank, rows, a: rows, b: 0 });
      return { member: toMember(id), summaries };
    });
    const { confirmed, others } = confirmCopies(listings, gaps.map(toMember), replication);
    return [confirmed.get(listings[0]!)!.length, others.flat().length];
  };
  assert.deepEqual(listRead(2000), [1500, 0]);
  assert.deepEqual(listRead(40), [0, 70]);
  assert.deepEqual(listRead(2000, ["b"]), [0, 3500]);
  assert.deepEqual(listRead(2000, [], { ...REPLICATION, replicationFactor: 1 }), [0, 3500]);
});

test("an owner that has missed pushes of many streams is left out, also under pushes in flight", () => {
  const listRead = (streams: number, gaps: readonly string[] = []) => {
    const listings = ["a", "b", "c"].map((id, rank) => {
      const summaries = new CopySummaries(new ArrayBuffer(SUMMARY_BYTES * streams));
      for (let token = 0; token < streams; token++) {
        const rows = id === "a" ? 1 : id === "c" && token % 2 === 0 ? 6 : 5;
        summaries.set(token, { token, rank, rows, a: rows, b: 0, latest: { a: 1, b: 0 } });
      }
      return { member: toMember(id), summaries };
    });
    const { others } = confirmCopies(listings, gaps.map(toMember), REPLICATION);
    const print = ({ listing, isAhead }: Copy<(typeof listings)[0]>) =>
      listing.member.id + (isAhead ? "+" : "");
    return [...new Set(others.map((group) => group.map(print).join()))];
  };
  assert.deepEqual(listRead(200), ["b,c+", "b"]);
  assert.deepEqual(listRead(20), ["a,c", "a,b"]);
  assert.deepEqual(listRead(200, ["d"]), ["a,b,c", "a,b"]);
});

test("an owner is not left out because it lags by several pushes, or is that far ahead", () => {
  for (const ownRows of [1, 9]) {
    const listings = ["a", "b", "c"].map((id, rank) => {
      const summaries = new CopySummaries(new ArrayBuffer(SUMMARY_BYTES * 500));
      const rows = id === "a" ? ownRows : 5;
      for (let token = 0; token < 500; token++)
        summaries.set(token, { token, rank, rows, a: rows, b: 0, latest: { a: 0, b: rows } });
      return { member: toMember(id), summaries };
    });
    const { others } = confirmCopies(listings, [], REPLICATION);
    assert.deepEqual(
      others.map(([first]) => first!.listing.member.id),
      Array(500).fill("a"),
    );
  }
});
