/**
 * An ingester's part in the rule for complete reads (docs/design/cluster.md). It tells queriers
 * whether it counts toward a quorum, and who else may hold lines. When a copy of some lines may be
 * lost, it has all ingesters store their lines, after which no query depends on that copy.
 */

import { removeMembers } from "../../cluster/ring/lifecycler.ts";
import type { RingSettings } from "../../cluster/ring/ring.ts";
import { DEFAULT_RING } from "../../cluster/ring/ring.ts";
import type { RosterEntry } from "../../cluster/ring/roster.ts";
import { isMinority, Roster } from "../../cluster/ring/roster.ts";
import { callUnary, handleUnary } from "../../cluster/rpc/call.ts";
import { asTenant } from "../../cluster/rpc/call-metadata.ts";
import type { Method } from "../../cluster/rpc/methods.ts";
import { REPLICA } from "../../cluster/rpc/methods.ts";
import type { ReplicaStatus } from "../../cluster/rpc/replica.ts";
import { isUnimplemented } from "../../cluster/rpc/status.ts";
import type { IngesterLifecycle } from "../../ingest/ingester/lifecycle.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { Unavailable } from "../../model/errors.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { Ring, RingIdentity } from "../../ports/ring.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { LISTING_MS } from "../../storage/store/index/listings.ts";
import { readMembership } from "../settings/ring-settings.ts";
import type { RoleContext } from "./context.ts";
import type { ClusterAccess } from "./rings.ts";
import { RosterFile } from "./roster-file.ts";

/** This file is in the WAL directory while the ingester is incomplete. */
const INCOMPLETE_MARKER = "replica-incomplete";
/** This one tells a disk that has received no lines from a new one. */
const IN_USE_MARKER = "replica-in-use";
const WAL_FILE_NAME = /^(checkpoint\.)?\d+$/;
/** A request to join under this identity only reads the roster. */
const ANONYMOUS: RingIdentity = { id: "", address: "", zone: "" };
const CHECK_PERIOD_MS = 5000;
const RETRY_MS = 1000;
const CALL_TIMEOUT_MS = 2000;
const STORE_TIMEOUT_MS = 30_000;
const WARNING_PERIOD_MS = 60_000;
/** Longer than the age of a cached listing plus the time for which a query fetches lines. */
const EPOCH_MS = 5 * LISTING_MS;
/** A member is gone after this many heartbeat timeouts. Distributors give up on it after one. */
const TIMEOUTS_UNTIL_GONE = 1.5;
/** How long members that have left the ring are awaited if they may have the only copies. */
const GIVE_UP_MS = 5 * 60_000;

export interface ReplicaPorts extends Pick<ClusterAccess, "rings" | "peers"> {
  readonly lifecycle: IngesterLifecycle;
  /** Undefined without a WAL, which makes every start one with a new disk. */
  readonly disk: WalDisk | undefined;
}

export class Replica {
  /** Whether enough ingesters for a quorum have responded to this one since it started. */
  hasReachedQuorum = false;
  readonly #context: RoleContext;
  readonly #ports: ReplicaPorts;
  readonly #self: RingIdentity;
  readonly #ring: Ring;
  readonly #settings: RingSettings;
  readonly #roster: Roster;
  readonly #rosterFile: RosterFile | undefined;
  readonly #flushLock = new Semaphore(1);
  /** The members whose lines were stored after they had gone, and that remain in the ring. */
  readonly #covered = new WeakSet<RosterEntry>();
  #hasNewDisk = false;
  #hasSingleCopies = false;
  /** All times are readings of the monotonic clock. */
  #epoch: { readonly id: string; readonly startMs: number } | undefined;
  /** If set, this ingester is incomplete until all lines that arrived before then are stored. */
  #incompleteBeforeMs: number | undefined;
  #storedBeforeMs = Number.NEGATIVE_INFINITY;

  constructor(context: RoleContext, ports: ReplicaPorts) {
    this.#context = context;
    this.#ports = ports;
    this.#self = ports.rings.lifecycler("ingester").identity;
    this.#ring = ports.rings.ring("ingester");
    this.#settings = ports.rings.config("ingester").lookup;
    this.#roster = new Roster(this.#ring, context.clock);
    if (ports.disk !== undefined && this.#settings.replicationFactor > 1)
      this.#rosterFile = new RosterFile(ports.disk, context.logger);
  }

  /** Call it before the WAL is opened, after which a new disk looks like any other. */
  async inspectDisk(): Promise<void> {
    const { disk, rings } = this.#ports;
    const names = (await disk?.list("")) ?? [];
    this.#hasNewDisk = !names.some((name) => name === IN_USE_MARKER || WAL_FILE_NAME.test(name));
    // The marker does not record its reason, so assume the worst.
    this.#hasSingleCopies =
      names.includes(INCOMPLETE_MARKER) ||
      (!this.#hasNewDisk && rings.history?.hadPeersAtStart === false);
    if (this.#hasNewDisk || this.#hasSingleCopies) await this.#becomeIncomplete();
    if (!names.includes(IN_USE_MARKER)) await this.#writeMarker(IN_USE_MARKER);
  }

  /** Call it after the WAL replay, and before the ingester enters the ring. */
  async join(): Promise<void> {
    const { config, logger } = this.#context;
    this.#beginEpoch();
    // Once one member has admitted this one, others may adopt it, and it would seem to have been there.
    const earlierRosters = this.#hasNewDisk ? await this.#readRosters() : undefined;
    const responses = await this.#introduceSelf();
    const rosters = [
      this.#ring.instances(),
      ...responses.map(({ id, response }) => earlierRosters?.get(id) ?? response?.roster ?? []),
    ];
    const wasMember = rosters.flat().some(({ id }) => id === this.#self.id);
    if (!wasMember) await this.#restoreRoster();
    if ((this.#hasNewDisk && wasMember) || this.#ports.lifecycle.wasWalDamaged) {
      logger.log(
        "warn",
        "this ingester may have lost lines: all ingesters will flush their copies",
      );
      // A push that the lost disk acknowledged may still be on its way to another replica.
      await this.#becomeIncomplete(2 * config.ms("ingester_client.remote_timeout"));
    } else if (this.#hasNewDisk && responses.length > 0 && !this.#hasSingleCopies) {
      // A new member has acknowledged nothing, so it lacks nothing that a quorum relies on.
      if (!responses.some(({ response }) => response?.hasSingleCopies))
        await this.#becomeComplete();
    }
    await this.#noteIfAlone();
  }

  /** Repairs until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#context;
    let ringChanged = new AbortController();
    const unwatch = this.#ring.watch(() => {
      ringChanged.abort();
      this.#saveRoster();
    });
    signal.addEventListener("abort", () => ringChanged.abort());
    let quietSinceMs = clock.ticksMs();
    while (!signal.aborted && this.#ports.lifecycle.phase.name === "running") {
      ringChanged = new AbortController();
      this.#saveRoster();
      const err = await this.#repair().catch((error: unknown) => error);
      if (err === undefined) quietSinceMs = clock.ticksMs();
      else if (clock.ticksMs() - quietSinceMs >= WARNING_PERIOD_MS) {
        quietSinceMs = clock.ticksMs();
        const hint = "if an ingester is gone for good, forget it at /ring";
        logger.log("warn", "some lines have too few copies until all ingesters have flushed", {
          err,
          hint,
        });
      }
      await clock.sleep(err === undefined ? CHECK_PERIOD_MS : RETRY_MS, ringChanged.signal);
    }
    unwatch();
  }

  /** Call it once all lines are stored. Lines that a lost disk held are not among them. */
  async retireSelf(): Promise<void> {
    if (this.#incompleteBeforeMs !== undefined) return;
    await this.#retire(this.#self.id);
    // Without lines of its own, it need not wait for anybody after its next start.
    if (this.#ports.rings.history?.hadPeers) await this.#rosterFile?.write([]);
  }

  #saveRoster(): void {
    const { lifecycle, rings } = this.#ports;
    if (lifecycle.phase.name !== "running" || !rings.history?.hadPeers) return;
    void this.#rosterFile?.write([this.#self, ...this.#listOthers()]);
  }

  /** Members that remember this one have a newer roster, so the file serves only without them. */
  async #restoreRoster(): Promise<void> {
    const members = (await this.#rosterFile?.read()) ?? [];
    // If this member has another name now, so may the others.
    if (members.some(({ id }) => id === this.#self.id)) this.#roster.adopt(members, []);
  }

  /** Tells all ingesters that a member's lines are stored. One that misses this is only cautious. */
  async #retire(id: string): Promise<void> {
    const others = this.#listOthers().filter((member) => member.id !== id);
    await Promise.allSettled(others.map((member) => this.#call(member, REPLICA.retire, { id })));
    this.#roster.retire(id);
  }

  getStatus(): ReplicaStatus {
    if (this.#epoch === undefined) throw new Unavailable("the ingester is starting");
    const { id, startMs } = this.#epoch;
    return {
      epoch: this.#context.clock.ticksMs() - startMs < EPOCH_MS ? id : "",
      departures: this.#roster.departures,
      isIncomplete: this.#incompleteBeforeMs !== undefined,
      roster: this.#roster.list(),
    };
  }

  createHandlers(): RpcHandlers {
    return {
      ...handleUnary(REPLICA.join, async (member) => {
        const known = { roster: this.#roster.list(), retired: this.#roster.listRetired() };
        if (member.id !== ANONYMOUS.id) this.#roster.admit(member);
        await this.#noteIfAlone();
        return { ...known, hasSingleCopies: this.#hasSingleCopies };
      }),
      ...handleUnary(REPLICA.retire, async ({ id }) => {
        this.#roster.retire(id);
        return {};
      }),
      ...handleUnary(REPLICA.storeLines, ({ ageMs }) =>
        this.#storeOwnLines(this.#context.clock.ticksMs() - ageMs),
      ),
    };
  }

  async #repair(): Promise<void> {
    if (await this.#noteIfAlone()) return;
    if (!this.hasReachedQuorum) await this.#introduceSelf();
    // Either step can be waiting for the other, so a failure must not skip the second.
    await this.#retireGoneMembers().finally(() => this.#completeSelf());
  }

  async #completeSelf(): Promise<void> {
    const beforeMs = this.#incompleteBeforeMs;
    if (beforeMs === undefined || beforeMs > this.#context.clock.ticksMs()) return;
    if (!this.hasReachedQuorum) throw new Unavailable("too few ingesters respond");
    await this.#storeAllLines(beforeMs, []);
    if (this.#incompleteBeforeMs === beforeMs) await this.#becomeComplete();
  }

  async #retireGoneMembers(): Promise<void> {
    const { clock, config, logger } = this.#context;
    const { heartbeatTimeoutMs } = this.#settings;
    const goneAfterMs =
      TIMEOUTS_UNTIL_GONE * (heartbeatTimeoutMs || DEFAULT_RING.heartbeatTimeoutMs);
    const isInRing = ({ id }: RosterEntry) =>
      this.#ring.instances().some((instance) => instance.id === id);
    const listSilent = (forMs: number) =>
      this.#listOthers().filter(
        (member) =>
          clock.ticksMs() - member.seenMs >= forMs && (heartbeatTimeoutMs > 0 || !isInRing(member)),
      );
    const gone = listSilent(goneAfterMs);
    if (gone.every((member) => this.#covered.has(member) && isInRing(member))) return;
    const lastSeenMs = Math.max(...gone.map(({ seenMs }) => seenMs));
    const statuses = await this.#storeAllLines(lastSeenMs + goneAfterMs, gone);
    const incomplete = [...statuses.keys()].filter((member) => statuses.get(member)?.isIncomplete);
    const haveAllFlushed = ![...statuses.values()].includes(undefined);
    // Otherwise, a line may have had all its copies on these members.
    const isSafe = isMinority([...gone, ...incomplete], this.#settings);
    for (const member of listSilent(isSafe ? goneAfterMs : GIVE_UP_MS)) {
      if (!gone.includes(member) || (isInRing(member) && !(isSafe && haveAllFlushed))) continue;
      if (isInRing(member) && readMembership(config) !== "cluster") {
        this.#covered.add(member);
        continue;
      }
      const outcome =
        isSafe && haveAllFlushed
          ? "the others have stored its lines"
          : "lines in its WAL may be missing until it returns";
      logger.log("warn", `forgetting an ingester that is gone: ${outcome}`, {
        instance: member.id,
      });
      await this.#retire(member.id);
      const { rings } = this.#ports;
      await rings.store.update(rings.config("ingester").key, (members) =>
        removeMembers(members, [member.id]),
      );
    }
  }

  /**
   * Has every ingester but the `gone` ones store the lines that arrived before a time. Rejects
   * unless all respond. Those that do not implement the call are returned without a status.
   */
  async #storeAllLines(beforeMs: number, gone: readonly RingIdentity[]) {
    const statuses = new Map<RingIdentity, ReplicaStatus | undefined>();
    // Without replication there is no other copy to store.
    if (this.#settings.replicationFactor <= 1) return statuses;
    const ageMs = Math.floor(this.#context.clock.ticksMs() - beforeMs);
    const called = new Set(gone.map(({ id }) => id));
    const store = async (member: RingIdentity): Promise<void> => {
      if (called.has(member.id)) return;
      called.add(member.id);
      const status =
        member === this.#self
          ? await this.#storeOwnLines(beforeMs)
          : await this.#call(member, REPLICA.storeLines, { ageMs }, STORE_TIMEOUT_MS);
      statuses.set(member, status);
      await Promise.all(status?.roster.map(store) ?? []);
    };
    await Promise.all([this.#self, ...this.#listOthers()].map(store));
    return statuses;
  }

  /** Requests for lines that an earlier flush has covered cause no further flush. */
  async #storeOwnLines(beforeMs: number): Promise<ReplicaStatus> {
    const { lifecycle } = this.#ports;
    if (await this.#noteIfAlone()) throw new Unavailable("the ingester still serves alone");
    await this.#flushLock.run(async () => {
      if (beforeMs < this.#storedBeforeMs) return;
      if (lifecycle.phase.name !== "running")
        throw new Unavailable(`the ingester is ${lifecycle.phase.name}`);
      const startMs = this.#context.clock.ticksMs();
      await lifecycle.flusher.flush();
      this.#storedBeforeMs = startMs;
    });
    return this.getStatus();
  }

  /** Puts this ingester on the others' rosters, and returns the responses that arrive. */
  async #introduceSelf() {
    const responses = await this.#callJoin(this.#self);
    for (const { response } of responses)
      if (response) this.#roster.adopt(response.roster, response.retired);
    // A quorum without that ingester would miss its lines.
    if (responses.some(({ response }) => response?.hasSingleCopies)) await this.#becomeIncomplete();
    this.hasReachedQuorum = responses.length >= Math.floor(this.#settings.replicationFactor / 2);
    return responses;
  }

  /** Returns the rosters of the members that respond, by their IDs, without joining them. */
  async #readRosters() {
    const responses = await this.#callJoin(ANONYMOUS);
    return new Map(responses.map(({ id, response }) => [id, response?.roster]));
  }

  async #callJoin(identity: RingIdentity) {
    const calls = this.#listOthers().map(async (member) => ({
      id: member.id,
      response: await this.#call(member, REPLICA.join, identity),
    }));
    return (await Promise.allSettled(calls)).flatMap((call) =>
      call.status === "fulfilled" ? [call.value] : [],
    );
  }

  /** Resolves to undefined if the member runs Loki or an earlier release. */
  async #call<Req, Res>(
    { id, address }: RingIdentity,
    method: Method<unknown, Req, Res, unknown>,
    request: Req,
    timeoutMs = CALL_TIMEOUT_MS,
  ): Promise<Res | undefined> {
    try {
      // Loki rejects a call without a tenant.
      return await callUnary(
        this.#ports.peers.getPeer(address),
        method,
        request,
        asTenant(SINGLE_TENANT, { timeoutMs }),
      );
    } catch (cause) {
      if (isUnimplemented(cause)) return undefined;
      throw new Unavailable(`ingester ${id} did not confirm`, { cause });
    }
  }

  #listOthers(): RosterEntry[] {
    return this.#roster.list().filter(({ id }) => id !== this.#self.id);
  }

  /** Returns whether the ingester acknowledges lines alone, although they should be replicated. */
  async #noteIfAlone(): Promise<boolean> {
    if (!this.#ports.rings.history?.isStandalone || this.#settings.replicationFactor <= 1)
      return false;
    this.#hasSingleCopies = true;
    this.#storedBeforeMs = Number.NEGATIVE_INFINITY;
    await this.#becomeIncomplete();
    return true;
  }

  async #becomeIncomplete(delayMs = 0): Promise<void> {
    const { clock } = this.#context;
    const previousMs = this.#incompleteBeforeMs;
    this.#incompleteBeforeMs = Math.max(previousMs ?? 0, clock.ticksMs() + delayMs);
    if (previousMs === undefined) await this.#writeMarker(INCOMPLETE_MARKER);
  }

  async #writeMarker(name: string): Promise<void> {
    try {
      const file = await this.#ports.disk?.append(name);
      await file?.sync().finally(() => file.close());
    } catch (err) {
      // A server must start on a full disk.
      this.#context.logger.log("warn", "failed to write a marker to the WAL directory", {
        name,
        err,
      });
    }
  }

  async #becomeComplete(): Promise<void> {
    await this.#ports.disk?.remove(INCOMPLETE_MARKER);
    this.#incompleteBeforeMs = undefined;
    this.#hasSingleCopies = false;
    this.#beginEpoch();
  }

  #beginEpoch(): void {
    const { clock, random } = this.#context;
    this.#epoch = { id: `${clock.now()}-${random.int(0, 2 ** 32)}`, startMs: clock.ticksMs() };
  }
}
