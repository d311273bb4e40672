/** From the queue on disk to the servers, and how far that got in the positions file. */
import { existsSync } from "node:fs";
import { DiskLogDisk } from "../../../../adapters/disk/log-disk.ts";
import { msOf } from "../../../../core/agent/config/raw.ts";
import type { DeferredBatches } from "../../../../core/agent/deferred-batches.ts";
import { Delivered } from "../../../../core/agent/delivered.ts";
import type { Put } from "../../../../core/agent/intake.ts";
import { type Position, rotatedFrom } from "../../../../core/agent/positions.ts";
import { Queue } from "../../../../core/agent/queue.ts";
import type { QueueRecord } from "../../../../core/agent/queue-record.ts";
import { Sender } from "../../../../core/agent/sender.ts";
import { runtime } from "../../../wire/runtime.ts";
import { openDeferred } from "./deferred-folders.ts";
import type { Outlet, OutletParts } from "./outlet.ts";
import { loadPositions, lockPositions, placeOf, savePositions } from "./positions-file.ts";
import { FINISH_MS, postTo } from "./push.ts";

/** Looks at what is due, and at whether everything is sent. */
const LOOK_MS = 50;
const BEHIND_RECORDS = 6;
const FORGET_MS = 3_600_000;

interface Opened {
  readonly queue: Queue;
  readonly saved: Outlet["saved"];
  readonly delivered: Delivered;
  /** One for each client. */
  readonly deferred: readonly DeferredBatches[];
  readonly unlock: () => void;
}

export class Delivery implements Outlet {
  /** What waits in the queue included. */
  readonly saved: Outlet["saved"];
  readonly put: Put;
  readonly #parts: OutletParts;
  readonly #opened: Opened;
  readonly #senders: readonly Sender[];
  readonly #ending = new AbortController();
  readonly #running: Promise<unknown>;
  /** Since when sources are gone. */
  #goneMs: ReadonlyMap<string, number> = new Map();
  #isHurried = false;
  #isFailing = false;

  /** Throws when the positions file is none, or another agent's. */
  static async open(parts: OutletParts): Promise<Delivery> {
    const unlock = lockPositions(placeOf(parts.config.settings));
    try {
      return new Delivery(parts, { ...(await recover(parts)), unlock });
    } catch (error) {
      unlock();
      throw error;
    }
  }

  private constructor(parts: OutletParts, opened: Opened) {
    const { queue, delivered, saved, deferred } = opened;
    const { isOnce = false } = parts;
    const [{ clock, random }, { journal, meter }, { clients }] = [runtime, parts, parts.config];
    this.#parts = parts;
    this.#opened = opened;
    this.saved = saved;
    this.put = async (batches, positions) =>
      !this.#hasGivenUp && (await queue.put(batches, positions));
    this.#senders = clients.map(
      (config, index) =>
        new Sender({
          config,
          post: postTo(config),
          clock,
          random,
          journal,
          meter,
          isOnce,
          deferred: deferred[index]!,
        }),
    );
    const { signal } = this.#ending;
    const sending = clients.flatMap(({ name }, index) => {
      const sent = (record: QueueRecord) => {
        delivered.sent(name, record);
        queue.passed(delivered.seq);
      };
      const sender = this.#senders[index]!;
      const own = AbortSignal.any([signal]);
      const loops = [
        sender.run(queue, { done: delivered.doneOf(name), sent, signal: own }),
        sender.retryDeferred(own),
      ];
      // Once a sender has stopped, a full queue stays full.
      return loops.map((loop) => loop.then(() => queue.stopWaiting()));
    });
    this.#running = Promise.all([...sending, this.#keepSaving(signal)]);
  }

  get #hasGivenUp(): boolean {
    return this.#senders.every(({ hasGivenUp }) => hasGivenUp);
  }

  get #deferredBytes(): number {
    return this.#opened.deferred.reduce((sum, { size }) => sum + size, 0);
  }

  #isSending(): boolean {
    const { queue, delivered, deferred } = this.#opened;
    const awaitsDeferred = this.#parts.isOnce && !this.#isHurried;
    return this.#parts.config.clients.some(({ name }, index) => {
      if (this.#senders[index]!.hasGivenUp) return false;
      return delivered.doneOf(name) < queue.seq || (awaitsDeferred && deferred[index]!.size > 0);
    });
  }

  isBehind(): boolean {
    if (this.#hasGivenUp) return false;
    const { queue, delivered } = this.#opened;
    return queue.seq - Math.max(...delivered.state.clients.values()) >= BEHIND_RECORDS;
  }

  hurry(): void {
    this.#isHurried = true;
    this.#opened.queue.stopWaiting();
  }

  /** Waits until all is sent; in a hurry for a moment, and only while servers take something. The rest stays on disk. */
  async close(): Promise<void> {
    const [{ clock }, { queue, delivered, unlock }] = [runtime, this.#opened];
    const end = clock.ticksMs() + FINISH_MS;
    const isWorth = () =>
      clock.ticksMs() < end && this.#senders.some(({ isFailing }) => !isFailing);
    while (this.#isSending() && (!this.#isHurried || isWorth())) await clock.sleep(LOOK_MS / 5);
    this.#ending.abort();
    await this.#running;
    await this.#save();
    if (delivered.seq < queue.seq || this.#deferredBytes > 0)
      this.#parts.journal.log("info", "lines wait in the queue for the next start", {
        bytes: queue.size + this.#deferredBytes,
      });
    await queue.close().finally(unlock);
  }

  /** By itself, since whoever reads may be waiting for the room that this makes. */
  async #keepSaving(signal: AbortSignal): Promise<void> {
    const [{ clock }, { queue, delivered }, { config, meter, journal }] = [
      runtime,
      this.#opened,
      this.#parts,
    ];
    const [saveMs, sizeMax] = [
      msOf(config.settings["positions.sync_period"]),
      sizeMaxOf(this.#parts),
    ];
    meter.gauge("lokits_agent_queue_limit_bytes", sizeMax);
    for (let savedMs = clock.ticksMs(), wasFull = false; !signal.aborted; ) {
      const isTight = queue.size > sizeMax / 2;
      if (delivered.hasNews && (isTight || clock.ticksMs() - savedMs >= saveMs)) {
        await this.#save();
        savedMs = clock.ticksMs();
      }
      const isFull = queue.size >= sizeMax;
      if (isFull && !wasFull)
        journal.log("warn", "the queue is full, reading waits (wal.max_size)", {
          bytes: queue.size,
        });
      wasFull = isFull || (wasFull && isTight);
      meter.gauge("lokits_agent_queue_bytes", queue.size);
      meter.gauge("lokits_agent_deferred_bytes", this.#deferredBytes);
      await clock.sleep(2 * LOOK_MS, signal);
    }
  }

  async #save(): Promise<void> {
    const [{ queue, delivered }, { config, journal }] = [this.#opened, this.#parts];
    try {
      savePositions(placeOf(config.settings), delivered.state, this.#lookForGone());
      [this.#isFailing, delivered.hasNews] = [false, false];
    } catch (error) {
      if (!this.#isFailing)
        journal.log("error", "error writing positions file", { error: String(error) });
      this.#isFailing = true;
    }
    // Also when they are not saved: it may be the queue that fills the disk. A crash then has lines sent twice.
    await queue.release(delivered.seq);
  }

  /** Names without a file. They are kept for a while: the next file of that name has others before it. */
  #lookForGone(): ReadonlySet<string> {
    const { delivered } = this.#opened;
    const now = runtime.clock.ticksMs();
    const gone = new Map<string, number>();
    for (const source of delivered.state.positions.keys()) {
      const isThere =
        /^(cursor|journal)-/.test(source) || existsSync(rotatedFrom(source) ?? source);
      if (!isThere) gone.set(source, this.#goneMs.get(source) ?? now);
    }
    this.#goneMs = gone;
    delivered.forget((source) => now - (gone.get(source) ?? now) > FORGET_MS);
    return new Set(gone.keys());
  }
}

function sizeMaxOf({ config }: OutletParts): number {
  return Math.max(1, Number(config.settings["wal.max_size"]));
}

/** What the last run left. */
async function recover(parts: OutletParts): Promise<Omit<Opened, "unlock">> {
  const { config, journal } = parts;
  const place = placeOf(config.settings);
  const state = loadPositions(place, journal);
  const waiting = new Map<string, Position>();
  /** Sources whose offset in the positions file is one that we wrote. */
  const own = new Set([...state.positions].flatMap(([name, { mark }]) => (mark ? [name] : [])));
  const options = {
    disk: new DiskLogDisk(place.folder),
    clock: runtime.clock,
    journal,
    sizeMax: sizeMaxOf(parts),
  };
  const delivered = new Delivered(
    config.clients.map(({ name }) => name),
    state,
  );
  const deferred = await openDeferred(parts, state.clients, options.sizeMax);
  for (const { files } of deferred)
    for (const { entries } of files.values()) parts.progress?.(entries, 0);
  const queue = await Queue.open(options, ({ seq, positions, batches }) => {
    if (seq > delivered.seq)
      for (const { entries, lineBytes } of batches) parts.progress?.(entries, lineBytes);
    for (const [source, position] of positions) {
      waiting.set(source, position);
      const known = state.positions.get(source);
      if (known === undefined || known.offset === position.offset) own.add(source);
    }
  });
  queue.startAfter(Math.max(0, ...state.clients.values()));
  const saved = new Map(state.positions);
  for (const [source, position] of waiting) {
    if (position.offset === "") saved.delete(source);
    else if (own.has(source)) saved.set(source, position);
  }
  // A crash may have come between saving and making room.
  await queue.release(delivered.seq);
  return { queue, saved, delivered, deferred };
}
