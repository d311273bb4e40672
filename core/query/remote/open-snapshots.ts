/**
 * Opens a scan's snapshots on all ingesters. A quorum suffices, but the others are awaited briefly
 * if they own selected streams, because only the owner has indexed them. They are also awaited if
 * copies differ, since a further copy usually shows that the owner's suffices.
 */

import type { Quorum } from "../../cluster/rpc/quorum.ts";
import { SNAPSHOTS_BUSY } from "../../cluster/rpc/snapshot.ts";
import { isUnimplemented } from "../../cluster/rpc/status.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import type { RingIdentity } from "../../ports/ring.ts";
import { areAllConfirmed } from "./choose-copies.ts";
import type { Listing, SnapshotDeps } from "./snapshot.ts";
import { Snapshot } from "./snapshot.ts";

export interface MemberListing extends Listing {
  readonly member: RingIdentity;
}

interface Opening {
  readonly snapshot: Snapshot;
  readonly opened: Promise<unknown>;
}

/** How long an ingester is awaited after a quorum has responded. */
const OWNER_WAIT_MS = 300;
/** The same for each of many streams. A stand-in would take far longer to read them without an index. */
const OWNER_WAIT_MS_PER_STREAM = 0.25;
/** The further wait for one that is at work. It may itself wait two seconds for its newest index. */
const WORKING_OWNER_WAIT_MS = 4000;
/** One that took longer is awaited only briefly for a while, so that it delays few small queries. */
const SLOW_OWNER_WAIT_MS = 10;
const SLOW_FOR_MS = 5000;

/** An ingester has no room for the snapshot yet. The caller should close the others, and retry. */
export class IngesterBusy extends Error {}

export class SnapshotOpener {
  /** By ingester ID, in monotonic milliseconds. */
  readonly #slowUntilMs = new Map<string, number>();

  /** Throws Unavailable if too few ingesters respond, or if too many run Loki or another release. */
  async open(
    quorum: Quorum,
    request: Parameters<Snapshot["open"]>,
    deps: SnapshotDeps,
  ): Promise<MemberListing[]> {
    const listings = new Map<string, MemberListing>();
    const opening = new Map<string, Opening>();
    let busy: IngesterBusy | undefined;
    await quorum.call((peer, options, member) => {
      const { id } = member!;
      const snapshot = new Snapshot(peer, options, deps);
      const opened = snapshot.open(...request).then(
        (listing) => {
          opening.delete(id);
          this.#slowUntilMs.delete(id);
          listings.set(id, { ...listing, member: member! });
        },
        (error) => {
          opening.delete(id);
          if (error instanceof Unavailable && error.message.includes(SNAPSHOTS_BUSY)) {
            busy = new IngesterBusy(error.message);
            throw busy;
          }
          // The others may still form a quorum.
          const isOtherRelease = isUnimplemented(error) || error instanceof BadRequest;
          throw isOtherRelease ? new Unavailable(error.message) : error;
        },
      );
      opening.set(id, { snapshot, opened });
      return opened;
    });
    if (
      opening.size > 0 &&
      !areAllConfirmed(Array.from(listings.values(), ({ summaries }) => summaries))
    ) {
      const streams = Math.max(
        ...Array.from(listings.values(), ({ summaries }) => summaries.length),
      );
      const waitMs = Math.max(OWNER_WAIT_MS, OWNER_WAIT_MS_PER_STREAM * streams);
      await Promise.all(
        Array.from(opening, ([id, pending]) => this.#await(id, pending, waitMs, deps)),
      );
    }
    if (busy !== undefined) throw busy;
    const heard = [...listings.values()];
    for (const { snapshot } of opening.values()) snapshot.close();
    // A fixed order keeps floating-point sums the same from one query to the next.
    return heard.sort((a, b) => (a.member.id < b.member.id ? -1 : 1));
  }

  async #await(
    id: string,
    { snapshot, opened }: Opening,
    waitMs: number,
    { clock, lease }: SnapshotDeps,
  ) {
    const isSlow = clock.ticksMs() < (this.#slowUntilMs.get(id) ?? Number.NEGATIVE_INFINITY);
    const ms = isSlow && waitMs === OWNER_WAIT_MS ? SLOW_OWNER_WAIT_MS : waitMs;
    const wait = (ms: number) =>
      waitAtMost({ clock, ms, signal: lease }, Promise.allSettled([opened]));
    const hasEnded =
      (await wait(ms)) ?? (snapshot.isAlive && !isSlow && (await wait(WORKING_OWNER_WAIT_MS)));
    if (hasEnded || isSlow || lease.aborted) return;
    for (const [other, untilMs] of this.#slowUntilMs)
      if (untilMs < clock.ticksMs()) this.#slowUntilMs.delete(other);
    this.#slowUntilMs.set(id, clock.ticksMs() + SLOW_FOR_MS);
  }
}
