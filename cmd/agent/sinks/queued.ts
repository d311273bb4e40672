/**
 * The agent's default sink. It queues batches on disk and sends them to each configured client
 * (push endpoint).
 *
 * A queue record has a sequence number (`seq`), some batches, and the read positions that the
 * sources had reached. Each client has a sender that works through the records at its own pace.
 * Once every client has sent a record, its positions are "committed". A background loop saves the
 * committed positions and frees the queue segments up to them.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { LocalWalDisk } from "../../../adapters/disk/log-disk.ts";
import { CommittedPositions } from "../../../core/agent/committed-positions.ts";
import { asMillis } from "../../../core/agent/config/values.ts";
import { DeferredBatches } from "../../../core/agent/deferred-batches.ts";
import { type Position, parseRotatedSource } from "../../../core/agent/positions.ts";
import type { Put } from "../../../core/agent/processor.ts";
import { Queue } from "../../../core/agent/queue.ts";
import type { QueueRecord } from "../../../core/agent/queue-record.ts";
import { Sender } from "../../../core/agent/sender.ts";
import { utf8 } from "../../../core/lib/bytes/text.ts";
import { xxhash64 } from "../../../core/lib/bytes/xxhash64.ts";
import { runtime } from "../../platform/runtime.ts";
import {
  getPositionsLocation,
  loadPositions,
  lockPositions,
  savePositions,
} from "../positions-file.ts";
import { createPushClient, SHUTDOWN_GRACE_MS } from "./push-client.ts";
import type { Sink, SinkDeps } from "./sink.ts";

/** The base interval for checking whether a save is due or sending has finished. */
const POLL_MS = 50;
/** An idle server should seldom wake up. */
const COLLECTOR_POLL_MS = 3000;
/** The sink is behind when even the fastest client has this many unsent queue records. */
const BEHIND_RECORDS = 6;
/** How long the position of a missing file is kept. */
const MISSING_FILE_RETENTION_MS = 3_600_000;

interface SinkState {
  readonly queue: Queue;
  readonly savedPositions: Sink["savedPositions"];
  readonly committed: CommittedPositions;
  /** For each client, the refused batches that were set aside to be retried later. */
  readonly deferred: readonly DeferredBatches[];
  readonly unlock: () => void;
}

export class QueuedSink implements Sink {
  /** The positions at which sources resume, which are past any lines that are still queued. */
  readonly savedPositions: Sink["savedPositions"];
  readonly put: Put;
  readonly #deps: SinkDeps;
  readonly #state: SinkState;
  readonly #senders: readonly Sender[];
  readonly #controller = new AbortController();
  readonly #running: Promise<unknown>;
  /** When each missing source was first found missing. */
  #missingSinceMs: ReadonlyMap<string, number> = new Map();
  #isShuttingDown = false;
  #isSaveFailing = false;

  /** Throws if the positions file is invalid or locked by another agent. */
  static async open(deps: SinkDeps): Promise<QueuedSink> {
    const unlock = lockPositions(getPositionsLocation(deps.config.settings));
    try {
      return new QueuedSink(deps, { ...(await recover(deps)), unlock });
    } catch (error) {
      unlock();
      throw error;
    }
  }

  private constructor(deps: SinkDeps, state: SinkState) {
    const { queue, committed, savedPositions, deferred } = state;
    const { isOneShot = false } = deps;
    const { clock, random } = runtime;
    const { logger, meter } = deps;
    const { clients } = deps.config;
    this.#deps = deps;
    this.#state = state;
    this.savedPositions = savedPositions;
    this.put = async (batches, positions) =>
      !this.#hasGivenUp && (await queue.put(batches, positions));
    this.#senders = clients.map(
      (config, index) =>
        new Sender({
          config,
          post: deps.collector?.post ?? createPushClient(config),
          clock,
          random,
          logger,
          meter,
          isOneShot,
          deferred: deferred[index]!,
        }),
    );
    const { signal } = this.#controller;
    const sending = clients.flatMap(({ name }, index) => {
      const onSent = (record: QueueRecord) => {
        committed.markSent(name, record);
        queue.markSent(committed.seq);
      };
      const sender = this.#senders[index]!;
      const senderSignal = AbortSignal.any([signal]);
      const loops = [
        sender.run(queue, {
          lastSentSeq: committed.getClientSeq(name),
          onSent,
          signal: senderSignal,
        }),
        sender.retryDeferred(senderSignal),
      ];
      // The queue cannot drain once a sender has stopped, so unblock writers that wait for space.
      return loops.map((loop) => loop.then(() => queue.stopWaiting()));
    });
    this.#running = Promise.all([...sending, this.#runSaveLoop(signal)]);
  }

  get #hasGivenUp(): boolean {
    return this.#senders.every(({ hasGivenUp }) => hasGivenUp);
  }

  get #deferredBytes(): number {
    return this.#state.deferred.reduce((sum, { size }) => sum + size, 0);
  }

  #isSending(): boolean {
    const { queue, committed, deferred } = this.#state;
    const awaitsDeferred = this.#deps.isOneShot && !this.#isShuttingDown;
    return this.#deps.config.clients.some(({ name }, index) => {
      if (this.#senders[index]!.hasGivenUp) return false;
      return (
        committed.getClientSeq(name) < queue.seq || (awaitsDeferred && deferred[index]!.isRetrying)
      );
    });
  }

  isBehind(): boolean {
    if (this.#hasGivenUp) return false;
    const { queue, committed } = this.#state;
    return queue.seq - Math.max(...committed.state.clients.values()) >= BEHIND_RECORDS;
  }

  beginShutdown(): void {
    this.#isShuttingDown = true;
    this.#state.queue.stopWaiting();
  }

  /**
   * Waits until everything is sent. During shutdown it waits only briefly, and only while a server
   * accepts pushes. Unsent lines stay on disk.
   */
  async close(): Promise<void> {
    const { clock } = runtime;
    const { queue, committed, unlock } = this.#state;
    const deadlineMs = clock.ticksMs() + SHUTDOWN_GRACE_MS;
    const shouldWait = () =>
      clock.ticksMs() < deadlineMs && this.#senders.some(({ isFailing }) => !isFailing);
    while (this.#isSending() && (!this.#isShuttingDown || shouldWait()))
      await clock.sleep(POLL_MS / 5);
    this.#controller.abort();
    await this.#running;
    await this.#save();
    if (committed.seq < queue.seq || this.#deferredBytes > 0)
      this.#deps.logger.log("info", "lines wait in the queue for the next start", {
        bytes: queue.size + this.#deferredBytes,
      });
    await queue.close().finally(unlock);
  }

  /**
   * Saves positions and frees delivered queue segments periodically. The loop is independent of the
   * sources, which may be blocked waiting for that space.
   */
  async #runSaveLoop(signal: AbortSignal): Promise<void> {
    const { clock } = runtime;
    const { queue, committed } = this.#state;
    const { config, meter, logger } = this.#deps;
    const saveMs = asMillis(config.settings["positions.sync_period"]);
    const maxQueueBytes = getQueueSizeLimit(this.#deps);
    meter.gauge("lokits_agent_queue_limit_bytes", maxQueueBytes);
    let savedMs = clock.ticksMs();
    let hasWarned = false;
    while (!signal.aborted) {
      const isHalfFull = queue.size > maxQueueBytes / 2;
      if (committed.isDirty && (isHalfFull || clock.ticksMs() - savedMs >= saveMs)) {
        await this.#save();
        savedMs = clock.ticksMs();
      }
      const isFull = queue.size >= maxQueueBytes;
      if (isFull && !hasWarned)
        logger.log("warn", "the queue is full, reading waits (wal.max_size)", {
          bytes: queue.size,
        });
      // Warn again only after the queue has drained to half of its limit.
      hasWarned = isFull || (hasWarned && isHalfFull);
      meter.gauge("lokits_agent_queue_bytes", queue.size);
      meter.gauge("lokits_agent_deferred_bytes", this.#deferredBytes);
      await clock.sleep(
        this.#deps.collector && !isHalfFull ? COLLECTOR_POLL_MS : 2 * POLL_MS,
        signal,
      );
    }
  }

  async #save(): Promise<void> {
    const { queue, committed } = this.#state;
    const { config, logger } = this.#deps;
    try {
      savePositions(
        getPositionsLocation(config.settings),
        committed.state,
        this.#findMissingSources(),
      );
      this.#isSaveFailing = false;
      committed.isDirty = false;
    } catch (error) {
      if (!this.#isSaveFailing)
        logger.log("error", "error writing positions file", { error: String(error) });
      this.#isSaveFailing = true;
    }
    // Release even if the save failed, since the queue may be what fills the disk. A crash then
    // resends lines.
    await queue.release(committed.seq);
  }

  /**
   * Returns the sources whose file no longer exists. Their positions are kept for a while, so that
   * the rotated files can be found if the log is recreated.
   */
  #findMissingSources(): ReadonlySet<string> {
    const { committed } = this.#state;
    const now = runtime.clock.ticksMs();
    const missing = new Map<string, number>();
    for (const source of committed.state.positions.keys()) {
      // Docker and journal positions do not refer to files.
      const exists =
        /^(cursor|journal)-/.test(source) || existsSync(parseRotatedSource(source) ?? source);
      if (!exists) missing.set(source, this.#missingSinceMs.get(source) ?? now);
    }
    this.#missingSinceMs = missing;
    committed.prune((source) => now - (missing.get(source) ?? now) > MISSING_FILE_RETENTION_MS);
    return new Set(missing.keys());
  }
}

function getQueueSizeLimit({ config }: SinkDeps): number {
  return Math.max(1, Number(config.settings["wal.max_size"]));
}

/** Restores the queue, positions and deferred batches of the last run. */
async function recover(deps: SinkDeps): Promise<Omit<SinkState, "unlock">> {
  const { config, logger } = deps;
  const location = getPositionsLocation(config.settings);
  const state = loadPositions(location, logger);
  // The latest position of each source in the queue's records.
  const queued = new Map<string, Position>();
  /** Sources whose offset in the positions file was written by this agent. */
  const ownSources = new Set(
    [...state.positions].flatMap(([name, { mark }]) => (mark ? [name] : [])),
  );
  const options = {
    disk: new LocalWalDisk(location.folder),
    clock: runtime.clock,
    logger,
    maxBytes: getQueueSizeLimit(deps),
  };
  const committed = new CommittedPositions(
    config.clients.map(({ name }) => name),
    state,
  );
  const deferred = await openDeferred(deps, state.clients, options.maxBytes);
  // Lines that the last run left unsent count towards this run's progress.
  for (const { files } of deferred)
    for (const { entries } of files.values()) deps.onProgress?.(entries, 0);
  const queue = await Queue.open(options, ({ seq, positions, batches }) => {
    if (seq > committed.seq)
      for (const { entries, lineBytes } of batches) deps.onProgress?.(entries, lineBytes);
    for (const [source, position] of positions) {
      queued.set(source, position);
      const stored = state.positions.get(source);
      // A missing offset, or one that a queue record also has, shows that promtail has not advanced
      // it.
      if (stored === undefined || stored.offset === position.offset) ownSources.add(source);
    }
  });
  // New records must be numbered above all that were sent, even if the queue is now empty.
  queue.startAfter(Math.max(0, ...state.clients.values()));
  // Resume after the queued lines, unless promtail has moved the offset. An empty offset removes
  // the source.
  const savedPositions = new Map(state.positions);
  for (const [source, position] of queued) {
    if (position.offset === "") savedPositions.delete(source);
    else if (ownSources.has(source)) savedPositions.set(source, position);
  }
  // The last run may have crashed between saving positions and releasing segments.
  await queue.release(committed.seq);
  return { queue, savedPositions, committed, deferred };
}

/**
 * Opens each client's deferred batches, stored in `deferred/<hash of its name>` under the queue
 * directory. A new client inherits the batches of a removed one, because it may be the same server
 * with another address or password.
 */
async function openDeferred(
  { config, logger }: SinkDeps,
  previousClients: ReadonlyMap<string, unknown>,
  maxBytes: number,
): Promise<DeferredBatches[]> {
  const root = join(getPositionsLocation(config.settings).folder, "deferred");
  const disk = new LocalWalDisk(root);
  const folders = config.clients.map(({ name }) => xxhash64(utf8(name)).toString(16));
  const existing = await disk.list("");
  const newFolders = folders.filter(
    (folder, index) =>
      !previousClients.has(config.clients[index]!.name) && !existing.includes(folder),
  );
  for (const folder of existing) {
    if (folders.includes(folder) || (await disk.list(folder)).length === 0) continue;
    const newFolder = newFolders.shift();
    if (newFolder !== undefined) await disk.rename(folder, newFolder);
    else
      logger.log("warn", "deferred lines of a removed client are not sent", {
        folder: join(root, folder),
      });
  }
  return await Promise.all(
    folders.map((folder) =>
      DeferredBatches.open({ disk: new LocalWalDisk(join(root, folder)), logger, maxBytes }),
    ),
  );
}
