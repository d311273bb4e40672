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
import { REPLICATION_FACTOR_KEY } from "../../cluster/rpc/addressing.ts";
import { callUnary, handleUnary } from "../../cluster/rpc/call.ts";
import { asTenant } from "../../cluster/rpc/call-metadata.ts";
import { findHandler } from "../../cluster/rpc/dispatch.ts";
import type { Method } from "../../cluster/rpc/methods.ts";
import { FORWARD_PATH, PUSHER, REPLICA } from "../../cluster/rpc/methods.ts";
import type { ReplicaStatus } from "../../cluster/rpc/replica.ts";
import { isUnimplemented } from "../../cluster/rpc/status.ts";
import type { IngesterLifecycle } from "../../ingest/ingester/lifecycle.ts";
import type { StoreBinding } from "../../ingest/ingester/store-binding.ts";
import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { Unavailable } from "../../model/errors.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { Ring, RingIdentity } from "../../ports/ring.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { differAt, type IndexPeriod } from "../../storage/store/index/index-periods.ts";
import { LISTING_MS } from "../../storage/store/index/listings.ts";
import type { IdentityFile } from "../../storage/wal/identity-file.ts";
import { readMembership } from "../settings/ring-settings.ts";
import type { RoleContext } from "./context.ts";
import type { ClusterAccess } from "./rings.ts";
import { RosterFile } from "./roster-file.ts";

/** This file is in the WAL directory while the ingester is incomplete. */
const INCOMPLETE_MARKER = "replica-incomplete";
const WAL_FILE_NAME = /^(checkpoint\.)?\d+$/;
/** A request to join under this identity only reads the roster. */
const ANONYMOUS: RingIdentity = { id: "", address: "", zone: "" };
const CHECK_PERIOD_MS = 5000;
const RETRY_MS = 1000;
const CALL_TIMEOUT_MS = 2000;
const STORE_TIMEOUT_MS = 30_000;
/** A flush is pointless while pushes with a lower replication factor still arrive. */
const LOW_FACTOR_QUIET_MS = 30_000;
const WARNING_PERIOD_MS = 60_000;
/** Longer than the age of a cached listing plus the time for which a query fetches lines. */
const EPOCH_MS = 5 * LISTING_MS;
/** A member is gone after this many heartbeat timeouts. Distributors give up on it after one. */
const TIMEOUTS_UNTIL_GONE = 1.5;
/** How long members that have left the ring are awaited if they may have the only copies. */
const GIVE_UP_MS = 5 * 60_000;

export interface ReplicaPorts extends Pick<ClusterAccess, "rings" | "peers"> {
  readonly lifecycle: IngesterLifecycle;
  readonly identity: IdentityFile;
  readonly storeBinding: StoreBinding;
  readonly indexes: IndexPeriod[];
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
  readonly #inspected = Promise.withResolvers<void>();
  /** The start count with which each of the others was last seen. */
  readonly #startCounts = new Map<string, number>();
  #startCount = 0;
  #lowestFactor: number;
  #hasJoined = false;
  #hasNewDisk = false;
  #hasForeignDisk = false;
  #hasSingleCopies = false;
  /** All times are readings of the monotonic clock. */
  #epoch: { readonly id: string; readonly startMs: number } | undefined;
  /** If set, this ingester is incomplete until all lines that arrived before then are stored. */
  #incompleteBeforeMs: number | undefined;
  /** If set, it is not ready until the running ingesters have stored the lines from before then. */
  #endangeredBeforeMs: number | undefined;
  #storedBeforeMs = Number.NEGATIVE_INFINITY;

  constructor(context: RoleContext, ports: ReplicaPorts) {
    this.#context = context;
    this.#ports = ports;
    this.#self = ports.rings.lifecycler("ingester").identity;
    this.#ring = ports.rings.ring("ingester");
    this.#settings = ports.rings.config("ingester").lookup;
    this.#lowestFactor = this.#settings.replicationFactor;
    this.#roster = new Roster(this.#ring, context.clock);
    if (ports.disk !== undefined && this.#settings.replicationFactor > 1)
      this.#rosterFile = new RosterFile(ports.disk, context.logger);
  }

  /** Call it before the WAL is opened, after which a new disk looks like any other. */
  async inspectDisk(): Promise<void> {
    const { disk, rings, identity, indexes } = this.#ports;
    const recorded = identity.value;
    const names = (await disk?.list("")) ?? [];
    this.#hasNewDisk =
      recorded.member === undefined && !names.some((name) => WAL_FILE_NAME.test(name));
    this.#hasForeignDisk = (recorded.member ?? this.#self.id) !== this.#self.id;
    // The marker does not record its reason, so assume the worst.
    this.#hasSingleCopies =
      names.includes(INCOMPLETE_MARKER) ||
      (!this.#hasNewDisk && rings.history?.hadPeersAtStart === false);
    // The lines that it has flushed to another index may still be in the memory of other replicas.
    const hadOtherIndex = differAt(this.#context.clock.nowMs(), indexes, recorded.indexes ?? []);
    if (this.#hasNewDisk || this.#hasForeignDisk || this.#hasSingleCopies || hadOtherIndex)
      await this.#becomeIncomplete();
    this.#inspected.resolve();
    const { losses } = this.#ports.lifecycle;
    this.#ports.lifecycle.onLoss = () => this.#becomeIncomplete();
    if (losses) losses.hasCopies = this.#settings.replicationFactor > 1 && !this.#hasSingleCopies;
    await this.#noteFactor(recorded.replicationFactor ?? 0);
    this.#startCount = (recorded.startCount ?? 0) + 1;
    await identity.update({
      member: this.#self.id,
      startCount: this.#startCount,
      replicationFactor: this.#lowestFactor,
      indexes,
    });
  }

  /**
   * Call it if lines were acknowledged under a factor, or may be within `delayMs`; 0 is an unknown one.
   * If its quorum is smaller than ours, queries must hear more ingesters until those lines are stored.
   */
  async #noteFactor(factor: number, delayMs = 0): Promise<void> {
    if (!this.#hasSmallerQuorum(factor)) return;
    await this.#inspected.promise;
    if (factor < this.#lowestFactor) {
      this.#lowestFactor = factor;
      const text =
        "some lines were acknowledged under a lower replication_factor: all ingesters will flush once every process has the same";
      this.#context.logger.log("warn", text, { factor });
    }
    await this.#becomeIncomplete(delayMs);
    await this.#ports.identity.update({ replicationFactor: this.#lowestFactor });
  }

  #hasSmallerQuorum(factor: number): boolean {
    return factor > 0 && Math.floor(factor / 2) < Math.floor(this.#settings.replicationFactor / 2);
  }

  /** A rollout waits for readiness, and its next step could take the last copy of some lines. */
  getNotReadyReason(): string | undefined {
    if (!this.#hasJoined) return "joining the other ingesters";
    if (this.#endangeredBeforeMs === undefined) return undefined;
    return "waiting for the other ingesters to flush the lines that may have lost a copy";
  }

  /** Call it after the WAL replay, and before the ingester enters the ring. */
  async join(): Promise<void> {
    const { config, clock, logger } = this.#context;
    this.#beginEpoch();
    const lacksOwnDisk = this.#hasNewDisk || this.#hasForeignDisk;
    // Once one member has admitted this one, others may adopt it, and it would seem to have been there.
    const earlierRosters = lacksOwnDisk ? await this.#readRosters() : undefined;
    const responses = await this.#introduceSelf();
    const rosters = [
      this.#ring.instances(),
      ...responses.map(({ id, response }) => earlierRosters?.get(id) ?? response?.roster ?? []),
    ];
    const wasMember = rosters.flat().some(({ id }) => id === this.#self.id);
    if (!wasMember) await this.#restoreRoster();
    const seenStartCount = Math.max(
      ...responses.map(({ response }) => response?.callerStartCount ?? 0),
    );
    const hasOlderDisk = seenStartCount >= this.#startCount;
    if (hasOlderDisk) {
      // If the other disk comes back, it will be the older one.
      this.#startCount = seenStartCount + 1;
      await this.#becomeIncomplete();
      await this.#ports.identity.update({ startCount: this.#startCount });
      await this.#introduceSelf();
    }
    // Under a new name, this member may replace one that has left with its lines.
    if (lacksOwnDisk && !this.#listOthers().every((member) => this.#isPresent(member, responses)))
      this.#endangeredBeforeMs = clock.ticksMs();
    const { wasWalDamaged, losses } = this.#ports.lifecycle;
    const isDamaged = wasWalDamaged || losses?.current?.hasCopies;
    if (((lacksOwnDisk || hasOlderDisk) && wasMember) || isDamaged) {
      logger.log(
        "warn",
        "this ingester may have lost lines: all ingesters will flush their copies",
      );
      // A push that the lost disk acknowledged may still be on its way to another replica.
      const delayMs = 2 * config.ms("ingester_client.remote_timeout");
      await this.#becomeIncomplete(delayMs);
      if (this.#settings.replicationFactor > 1)
        this.#endangeredBeforeMs = clock.ticksMs() + delayMs;
    } else if (this.#hasNewDisk && responses.length > 0 && !this.#hasSingleCopies) {
      // A new member has acknowledged nothing, so it lacks nothing that a quorum relies on.
      const hasFewerCopies = this.#hasSmallerQuorum(this.#lowestFactor);
      if (!hasFewerCopies && !responses.some(({ response }) => response?.hasSingleCopies))
        await this.#becomeComplete();
    }
    await this.#noteIfAlone();
    this.#hasJoined = true;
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
      const isIdle = err === undefined && this.#endangeredBeforeMs === undefined;
      await clock.sleep(isIdle ? CHECK_PERIOD_MS : RETRY_MS, ringChanged.signal);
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
    const loss = this.#ports.lifecycle.losses?.current;
    return {
      epoch: this.#context.clock.ticksMs() - startMs < EPOCH_MS ? id : "",
      departures: this.#roster.departures,
      isIncomplete: this.#incompleteBeforeMs !== undefined,
      roster: this.#roster.list(),
      lowestFactor: this.#lowestFactor,
      indexes: this.#ports.indexes,
      storeMismatch: this.#ports.storeBinding.mismatch ?? "",
      walLoss: loss && { ...loss, tenants: [...loss.tenants] },
    };
  }

  /** `served` are the ingester's other handlers. A push is replaced by one that notes its factor. */
  createHandlers(served: RpcHandlers): RpcHandlers {
    const wrapPush = (path: string): RpcHandlers => ({
      [path]: {
        unary: async (request, call) => {
          await this.#noteFactor(
            Number(call.metadata[REPLICATION_FACTOR_KEY]),
            LOW_FACTOR_QUIET_MS,
          );
          return await findHandler(served, path, "unary").unary(request, call);
        },
      },
    });
    return {
      ...wrapPush(PUSHER.push.path),
      ...wrapPush(FORWARD_PATH),
      ...handleUnary(REPLICA.join, async (member) => {
        const known = { roster: this.#roster.list(), retired: this.#roster.listRetired() };
        const callerStartCount = this.#startCounts.get(member.id) ?? 0;
        if (member.id !== ANONYMOUS.id) {
          this.#roster.admit(member);
          this.#startCounts.set(member.id, member.startCount);
          await this.#noteFactor(member.lowestFactor);
        }
        await this.#noteIfAlone();
        return {
          ...known,
          hasSingleCopies: this.#hasSingleCopies,
          lowestFactor: this.#lowestFactor,
          configuredFactor: this.#settings.replicationFactor,
          // Until then, its own call would find this count and take it for that of an earlier start.
          startCount: this.#hasJoined ? this.#startCount : 0,
          callerStartCount,
        };
      }),
      ...handleUnary(REPLICA.retire, async ({ id }) => {
        this.#startCounts.delete(id);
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
    // A step can be waiting for another, so a failure must not skip the later ones.
    await this.#storeEndangeredLines()
      .finally(() => this.#retireGoneMembers())
      .finally(() => this.#completeSelf());
  }

  /** Absent members are left out, because they may be waiting for this one to become ready. */
  async #storeEndangeredLines(): Promise<void> {
    const beforeMs = this.#endangeredBeforeMs;
    if (beforeMs === undefined || beforeMs > this.#context.clock.ticksMs()) return;
    const responses = await this.#callJoin(ANONYMOUS);
    const present = this.#listOthers().filter((member) => this.#isPresent(member, responses));
    const known = [
      ...this.#listOthers(),
      ...responses.flatMap(({ response }) => response?.roster ?? []),
    ];
    const absent = known.filter(
      ({ id }) => id !== this.#self.id && !present.some((member) => member.id === id),
    );
    await this.#storeAllLines(beforeMs, absent);
    // If it can, it counts toward a quorum before the next member stops.
    if (absent.length === 0 && this.hasReachedQuorum) await this.#completeSelf();
    this.#endangeredBeforeMs = undefined;
  }

  #isPresent({ id }: RingIdentity, responders: readonly { readonly id: string }[]): boolean {
    const isActive = this.#ring
      .instances()
      .some((instance) => instance.id === id && instance.state === "ACTIVE");
    return isActive && responders.some((responder) => responder.id === id);
  }

  async #completeSelf(): Promise<void> {
    const beforeMs = this.#incompleteBeforeMs;
    if (beforeMs === undefined || beforeMs > this.#context.clock.ticksMs()) return;
    if (!this.hasReachedQuorum) throw new Unavailable("too few ingesters respond");
    if (this.#hasSmallerQuorum(this.#lowestFactor)) {
      const responses = await this.#callJoin(ANONYMOUS);
      // Such a member keeps acknowledging lines with fewer copies.
      if (responses.some(({ response }) => this.#hasSmallerQuorum(response?.configuredFactor ?? 0)))
        return await this.#becomeIncomplete();
    }
    await this.#settleLoss(await this.#storeAllLines(beforeMs, []));
    if (this.#incompleteBeforeMs === beforeMs) await this.#becomeComplete();
  }

  /** All ingesters have stored their lines. A line is lost only if every copy was in a damaged WAL. */
  async #settleLoss(statuses: ReadonlyMap<RingIdentity, ReplicaStatus | undefined>): Promise<void> {
    const { losses } = this.#ports.lifecycle;
    if (!losses?.current?.hasCopies) return;
    const damaged = [...statuses.keys()].filter((member) => statuses.get(member)?.walLoss);
    const replication = { ...this.#settings, replicationFactor: this.#lowestFactor };
    if (isMinority([this.#self, ...damaged], replication)) await losses.clear();
    else await losses.giveUpRepair();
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
    for (const { id, response } of responses) {
      if (response === undefined) continue;
      this.#roster.adopt(response.roster, response.retired);
      if (response.startCount > 0) this.#startCounts.set(id, response.startCount);
      await this.#noteFactor(response.lowestFactor);
    }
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
    const request = { ...identity, lowestFactor: this.#lowestFactor, startCount: this.#startCount };
    const calls = this.#listOthers().map(async (member) => ({
      id: member.id,
      response: await this.#call(member, REPLICA.join, request),
    }));
    return (await Promise.allSettled(calls)).flatMap((call) =>
      call.status === "fulfilled" ? [call.value] : [],
    );
  }

  /** Resolves to undefined if the member runs Loki. */
  async #call<Req, Res>(
    { id, address }: RingIdentity,
    method: Method<unknown, Req, Res, unknown>,
    request: Req,
    timeoutMs = CALL_TIMEOUT_MS,
  ): Promise<Res | undefined> {
    try {
      // Loki rejects a call without a tenant.
      return await callUnary(
        this.#ports.peers.getPeer(address, id),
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
    this.#endangeredBeforeMs = undefined;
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
    const beforeMs = this.#incompleteBeforeMs;
    await this.#ports.disk?.remove(INCOMPLETE_MARKER);
    if (this.#incompleteBeforeMs !== beforeMs) return await this.#writeMarker(INCOMPLETE_MARKER);
    this.#incompleteBeforeMs = undefined;
    this.#hasSingleCopies = false;
    this.#beginEpoch();
    this.#lowestFactor = this.#settings.replicationFactor;
    await this.#ports.identity.update({ replicationFactor: this.#lowestFactor });
  }

  #beginEpoch(): void {
    const { clock, random } = this.#context;
    this.#epoch = { id: `${clock.now()}-${random.int(0, 2 ** 32)}`, startMs: clock.ticksMs() };
  }
}
