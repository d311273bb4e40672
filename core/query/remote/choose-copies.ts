/**
 * Decides which ingesters' copies of each stream a query reads. Usually the other replicas confirm
 * the owner's copy by an equal digest, and it alone is read.
 */

import type { Replication } from "../../cluster/ring/roster.ts";
import { isMinority } from "../../cluster/ring/roster.ts";
import type { CopySummary } from "../../model/digests.ts";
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
}

interface DistinctCopy<Listing> extends Copy<Listing> {
  readonly summary: CopySummary;
  /** The other members that have the same lines. */
  equalMembers?: RingIdentity[];
}

/**
 * Returns the copies to read, in groups of one token with the lowest rank first. `gaps` are the
 * ingesters that do not count toward a quorum.
 *
 * Copies that differ from the first and are no larger have usually missed a push. They are left out
 * if their members and the gaps are too few to have acknowledged a line among themselves. By the
 * same rule, a first copy that no other member confirms yields to a larger one.
 */
export function chooseCopies<Listing extends MemberSummaries>(
  listings: readonly Listing[],
  gaps: readonly RingIdentity[],
  replication: Replication,
): Copy<Listing>[][] {
  const groups = new Map<number, DistinctCopy<Listing>[]>();
  for (let rank = 0; rank !== Infinity; ) {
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
    const chosen = group.filter(({ listing, summary, equalMembers = [] }, index) => {
      if (index === 0 || summary.rows < 0 || summary.rows > rows) return true;
      if (!isMinority([...ignored, listing.member, ...equalMembers], replication)) return true;
      ignored.push(listing.member, ...equalMembers);
      return false;
    });
    if (chosen.length === 2 && first.equalMembers === undefined && chosen[1]!.summary.rows > rows)
      chosen[1]!.replacesFirst = isMinority([...ignored, first.listing.member], replication);
    return chosen;
  });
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
