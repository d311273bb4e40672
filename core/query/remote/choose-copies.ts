/**
 * Decides which ingesters' copies of each stream a query reads. Usually the other replicas confirm
 * the owner's copy by an equal digest, and it alone is read.
 */

import type { Replication } from "../../cluster/ring/roster.ts";
import { isMinority } from "../../cluster/ring/roster.ts";
import { type CopySummaries, type CopySummary, isOneAppendAhead } from "../../model/digests.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { RingIdentity } from "../../ports/ring.ts";

export interface MemberSummaries {
  readonly member: RingIdentity;
  readonly summaries: readonly CopySummary[];
}

export interface Copy<Listing> {
  readonly listing: Listing;
  /** The stream's position in the listing. */
  readonly position: number;
  /** Set on a group's second copy if the first need not be read where the two differ. */
  replacesFirst?: boolean | undefined;
  /** Set if the copy has the lines of the group's first, and those of its own latest append. */
  isAhead?: boolean | undefined;
}

interface DistinctCopy<Listing> extends Copy<Listing> {
  readonly summary: CopySummary;
  /** The other members that have the same lines, or all but those of the latest append. */
  equalMembers?: RingIdentity[];
}

interface PackedSummaries {
  readonly member: RingIdentity;
  readonly summaries: CopySummaries;
}

export interface ChosenCopies<Listing> {
  /** The ascending positions of each listing's own streams, of which no other copy is read. */
  readonly confirmed: ReadonlyMap<Listing, readonly number[]>;
  /** The groups of the other streams. */
  readonly others: readonly (readonly Copy<Listing>[])[];
}

/** Like `chooseAmongMany`, without objects for the streams on whose lines all copies agree. */
export function confirmCopies<Listing extends PackedSummaries>(
  listings: readonly Listing[],
  gaps: readonly RingIdentity[],
  replication: Replication,
): ChosenCopies<Listing> {
  const owners = new OwnerTable(listings.map(({ summaries }) => summaries));
  const confirmed = new Map<Listing, number[]>();
  const disputed = listings.map((listing, index) => {
    const { own, disputed: positions } = owners.classify(index);
    confirmed.set(listing, own);
    const summaries = positions.map((position) => listing.summaries.at(position));
    return { member: listing.member, summaries, listing, positions };
  });
  const others: Copy<Listing>[][] = [];
  for (const group of chooseAmongMany(disputed, gaps, replication)) {
    const copies = group.map(
      ({ listing: { listing, positions }, position, replacesFirst, isAhead }) => ({
        listing,
        position: positions[position]!,
        replacesFirst,
        isAhead,
      }),
    );
    const { listing, position } = copies[0]!;
    if (copies.length > 1 || listing.summaries.rank(position) > 0) others.push(copies);
    else confirmed.get(listing)!.push(position);
  }
  for (const positions of confirmed.values()) positions.sort((a, b) => a - b);
  return { confirmed, others };
}

/**
 * A replica whose flush lags has many chunks that the others have stored and released, one that has
 * just started lacks its digests, and one that was down has missed pushes. Comparing such copies would
 * take most of a query's time. If the others suffice for a complete read, they are left out, as if that
 * replica had not responded.
 */
function chooseAmongMany<Listing extends MemberSummaries>(
  listings: readonly Listing[],
  gaps: readonly RingIdentity[],
  replication: Replication,
): Copy<Listing>[][] {
  const groups = chooseCopies(listings, gaps, replication);
  const compared = groups.filter(hasLastingDifference).flat();
  const work = compared.length;
  if (work === 0 || work < FAST_PATHS.snapshots.thresholds.maxComparedCopies) return groups;
  const findHighest = (measure: (listing: Listing) => number) => {
    const values = listings.map(measure);
    return listings[values.indexOf(Math.max(...values))]!;
  };
  const owned = Map.groupBy(compared.filter(isOwned), ({ listing }) => listing);
  const candidates = [
    findHighest(({ summaries }) => summaries.reduce((sum, { rows }) => sum + rows, 0)),
    findHighest(({ summaries }) => summaries.filter(({ rows }) => rows < 0).length),
    findHighest((listing) => owned.get(listing)?.length ?? 0),
  ];
  for (const omitted of new Set(candidates)) {
    const unheard = [...gaps, omitted.member];
    if (!isMinority(unheard, replication)) continue;
    const others = listings.filter((listing) => listing !== omitted);
    const fewer = chooseCopies(others, unheard, replication);
    if (2 * fewer.filter(hasLastingDifference).flat().length < work) return fewer;
  }
  return groups;
}

/** A copy that is merely a push ahead needs no comparison. */
export function isCompared(group: readonly Copy<unknown>[]): boolean {
  return group.some(({ isAhead }, index) => index > 0 && !isAhead);
}

/**
 * Copies with different latest appends may differ only in their newest lines. Those are cheap to
 * compare, whereas another replica would have to index the whole stream.
 */
function hasLastingDifference(group: readonly Copy<MemberSummaries>[]): boolean {
  if (!isCompared(group)) return false;
  const [first, ...others] = group.map(({ listing, position }) => listing.summaries[position]!);
  const hasSameEnd = ({ latest }: CopySummary) =>
    latest?.a === first!.latest?.a && latest?.b === first!.latest?.b;
  return first!.rows < 0 || others.some((other) => other.rows < 0 || hasSameEnd(other));
}

function isOwned({ listing, position }: Copy<MemberSummaries>): boolean {
  return listing.summaries[position]!.rank === 0;
}

/** Whether these lists have the owner's copy of every stream, and all other copies equal it. */
export function areAllConfirmed(lists: readonly CopySummaries[]): boolean {
  const ownedCount = lists.reduce((sum, list) => sum + list.countOwned(), 0);
  // This spares long lists the table.
  return lists.every(({ length }) => length <= ownedCount) && !new OwnerTable(lists).hasDisputes;
}

/** The numbers of a slot. `list` is the index of the owner's list plus one, or 0 if the slot is free. */
const SLOT = { token: 0, list: 1, position: 2, isDisputed: 3 } as const;
const SLOT_SIZE = 4;

/** The first copy of rank 0 for each token, in a hash table with open addressing. */
class OwnerTable {
  hasDisputes = false;
  readonly #lists: readonly CopySummaries[];
  readonly #slots: Int32Array;
  /** For each list, the slot of each copy's token. */
  readonly #slotsOfCopies: readonly Int32Array[];
  readonly #shift: number;

  constructor(lists: readonly CopySummaries[]) {
    const bits = Math.ceil(Math.log2(lists.reduce((sum, list) => sum + 2 * list.countOwned(), 2)));
    this.#lists = lists;
    this.#slots = new Int32Array(SLOT_SIZE * 2 ** bits);
    this.#slotsOfCopies = lists.map(({ length }) => new Int32Array(length));
    this.#shift = 32 - bits;
    for (const index of lists.keys()) this.#addAll(index, true);
    for (const index of lists.keys()) this.#addAll(index, false);
  }

  /**
   * Returns the positions of a list's owned copies that all others equal, and those of its disputed
   * copies. A stream without an owner counts as disputed.
   */
  classify(index: number): { own: number[]; disputed: number[] } {
    const slots = this.#slots;
    const slotsOfCopies = this.#slotsOfCopies[index]!;
    const own: number[] = [];
    const disputed: number[] = [];
    for (let position = 0; position < slotsOfCopies.length; position++) {
      const slot = slotsOfCopies[position]!;
      const list = slots[slot + SLOT.list]!;
      if (list === 0 || slots[slot + SLOT.isDisputed] === 1) disputed.push(position);
      else if (list === index + 1 && slots[slot + SLOT.position] === position) own.push(position);
    }
    return { own, disputed };
  }

  #addAll(index: number, areOwned: boolean): void {
    const list = this.#lists[index]!;
    const slots = this.#slots;
    const slotsOfCopies = this.#slotsOfCopies[index]!;
    for (let position = 0; position < list.length; position++) {
      if ((list.rank(position) === 0) !== areOwned) continue;
      const slot = this.#find(list.token(position));
      slotsOfCopies[position] = slot;
      const owner = slots[slot + SLOT.list]! - 1;
      if (owner >= 0) {
        if (list.hasEqualDigest(position, this.#lists[owner]!, slots[slot + SLOT.position]!))
          continue;
        slots[slot + SLOT.isDisputed] = 1;
        this.hasDisputes = true;
      } else if (areOwned) {
        slots[slot + SLOT.token] = list.token(position);
        slots[slot + SLOT.list] = index + 1;
        slots[slot + SLOT.position] = position;
      } else {
        this.hasDisputes = true;
      }
    }
  }

  /** Returns the slot of a token, or the free one where it belongs. */
  #find(token: number): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = (SLOT_SIZE * (Math.imul(token, 0x9e3779b1) >>> this.#shift)) & mask;
    while (slots[slot + SLOT.list] !== 0 && slots[slot + SLOT.token] !== token)
      slot = (slot + SLOT_SIZE) & mask;
    return slot;
  }
}

/**
 * Returns the copies to read, in groups of one token with the lowest rank first. `gaps` are the
 * ingesters that do not count toward a quorum.
 *
 * Copies that differ from the first and are no larger have usually missed a push. They are left out
 * if their members and the gaps are too few to have acknowledged a line among themselves. By the
 * same rule, a first copy that no other member confirms yields to a larger one.
 *
 * The members list their copies at different moments, so many differ only by a push in flight. One
 * that is behind by that push adds nothing. A larger one that has just got lines is treated like a
 * smaller copy, because a push that too few members have was not acknowledged when the query began.
 */
export function chooseCopies<Listing extends MemberSummaries>(
  listings: readonly Listing[],
  gaps: readonly RingIdentity[],
  replication: Replication,
): Copy<Listing>[][] {
  const groups = new Map<number, DistinctCopy<Listing>[]>();
  for (let rank = 0; rank !== Infinity;) {
    let nextRank = Infinity;
    for (const listing of listings) {
      const { summaries } = listing;
      for (let position = 0; position < summaries.length; position++) {
        const summary = summaries[position]!;
        if (summary.rank === rank) addCopy(groups, listing, position);
        else if (summary.rank > rank) nextRank = Math.min(nextRank, summary.rank);
      }
    }
    rank = nextRank;
  }
  return Array.from(groups.values(), (group) => {
    if (group.length === 1) return group;
    const first = group[0]!;
    const { rows } = first.summary;
    const ignored = [...gaps];
    const others = group.slice(1);
    for (const copy of others) copy.isAhead = isOneAppendAhead(copy.summary, first.summary);
    const isNeeded = ({ listing, summary, equalMembers = [] }: DistinctCopy<Listing>) => {
      if (isOneAppendAhead(first.summary, summary)) {
        (first.equalMembers ??= []).push(listing.member, ...equalMembers);
        return false;
      }
      if (summary.rows < 0 || (summary.rows > rows && !isReceiving(summary))) return true;
      if (!isMinority([...ignored, listing.member, ...equalMembers], replication)) return true;
      ignored.push(listing.member, ...equalMembers);
      return false;
    };
    // Only a minority can be ignored, and a copy that is one push ahead is the cheapest to read.
    others.sort((a, b) => Number(a.isAhead) - Number(b.isAhead));
    const chosen = [first, ...others.filter(isNeeded)];
    if (chosen.length !== 2 || chosen[1]!.isAhead) return chosen;
    if (first.equalMembers === undefined && chosen[1]!.summary.rows > rows)
      chosen[1]!.replacesFirst = isMinority([...ignored, first.listing.member], replication);
    return chosen;
  });
}

function isReceiving({ latest }: CopySummary): boolean {
  return latest !== undefined && (latest.a | latest.b) !== 0;
}

function addCopy<Listing extends MemberSummaries>(
  groups: Map<number, DistinctCopy<Listing>[]>,
  listing: Listing,
  position: number,
): void {
  const summary = listing.summaries[position]!;
  const group = groups.get(summary.token);
  if (group === undefined) return void groups.set(summary.token, [{ listing, position, summary }]);
  const equal = group.find((other) => areEqual(other.summary, summary));
  if (equal === undefined) group.push({ listing, position, summary });
  else (equal.equalMembers ??= []).push(listing.member);
}

function areEqual(one: CopySummary, other: CopySummary): boolean {
  return one.a === other.a && one.b === other.b && one.rows >= 0 && other.rows >= 0;
}
