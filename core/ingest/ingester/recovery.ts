/**
 * Restores the ingester from its WAL directory. The manifest names the parts, whose tables give each
 * chunk its counters without a row being read. The rows of later records are appended again, without
 * limits. So are all rows in the WAL of Loki or of an earlier format, which the next checkpoint replaces.
 */

import { printLabels } from "../../lib/labels/labels.ts";
import { Corrupt } from "../../model/errors.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import type { WalRecord } from "../../storage/wal/record.ts";
import { type ReplayOptions, type ReplayReport, replay } from "../../storage/wal/replay.ts";
import type { Damage } from "../../storage/wal/segment-reader.ts";
import { ChunkDigests } from "../recent/chunk-digests.ts";
import {
  findUnlistedParts,
  type OpenedPart,
  openParts,
  type PartListing,
} from "../recent/open-parts.ts";
import type { Part } from "../recent/part.ts";
import type { Stream } from "./active-stream.ts";
import type { Ingester } from "./ingester.ts";
import type { Flusher } from "./sweep.ts";
import { type LoggedStream, WalRows } from "./wal-rows.ts";

export interface RecoveryOptions extends ReplayOptions {
  /** Restores only this tenant's lines. */
  readonly tenant?: string | undefined;
}

export class Recovery {
  /** Whether the WAL has records of Loki or of an earlier format. */
  hasOlderFormat = false;
  /** The number after that of the last restored part. */
  endPart = 0;
  readonly #ingester: Ingester;
  /** Stores the replayed chunks if they fit neither on the disk nor into memory. */
  readonly #flusher: Flusher;
  readonly #rows: WalRows;
  readonly #partDamage: Damage[] = [];
  #entries = 0;
  #hasParts = false;
  #hasUndeclaredRows = false;

  constructor(ingester: Ingester, flusher: Flusher) {
    this.#ingester = ingester;
    this.#flusher = flusher;
    this.#rows = new WalRows(ingester.deps.codecs);
  }

  get counts(): { entries: number; duplicateGroups: number; orphanedGroups: number } {
    const { duplicateGroups, orphanedGroups } = this.#rows;
    return { entries: this.#entries, duplicateGroups, orphanedGroups };
  }

  /** Replays a WAL. Call it once. It writes to the disk only if the ingester was given it. */
  async run(disk: WalDisk, options: RecoveryOptions = {}): Promise<ReplayReport> {
    let isCheckpointDamaged = false;
    const onDamage = (damage: Damage) => {
      isCheckpointDamaged ||= damage.segment.startsWith("checkpoint.");
      options.onDamage?.(damage);
    };
    const restoreParts = async (record?: WalRecord) => {
      if (this.#hasParts) return;
      this.#hasParts = true;
      // Without a manifest, nothing says which rows are stored, so all are taken.
      const lost = isCheckpointDamaged ? await findUnlistedParts(disk) : { parts: [] };
      await this.#restoreParts(disk, record?.kind === "manifest" ? record : lost, options);
    };
    const visit = async (record: WalRecord) => {
      await restoreParts(record);
      if (record.kind === "manifest" || !isWanted(record.tenant, options)) return;
      await this.#append(record);
    };
    const report = await replay(disk, visit, { ...options, onDamage });
    await restoreParts();
    await this.#ingester.lines.settle();
    for (const chunk of this.#ingester.lines.chunks.values()) chunk.isReplayed = true;
    const damage = [...report.damage, ...this.#partDamage];
    return { ...report, damage, corrupt: report.corrupt + this.#partDamage.length };
  }

  async #restoreParts(
    disk: WalDisk,
    manifest: PartListing,
    options: RecoveryOptions,
  ): Promise<void> {
    const { lines, planner } = this.#ingester;
    const onDamage = (damage: Damage) => {
      this.#partDamage.push(damage);
      options.onDamage?.(damage);
    };
    const parts: Part[] = [];
    for await (const opened of openParts(disk, manifest, onDamage)) {
      if (isWanted(opened.tenant, options)) this.#restoreChunks(opened);
      if (parts.at(-1) !== opened.part) parts.push(opened.part);
      lines.reserveKey(opened.highestCounter);
    }
    this.endPart = (manifest.parts.at(-1)?.number ?? -1) + 1;
    lines.restoreParts(parts, this.endPart);
    // Damage may have left a chunk with a declaration and no row, or with rows and no declaration.
    for (const { key, rows } of lines.chunks.values()) if (rows === 0) lines.chunks.delete(key);
    if (this.#hasUndeclaredRows && this.#partDamage.length === 0)
      onDamage({ kind: "corrupt", segment: "parts", offset: 0, what: "rows have no stream" });
    const streams = new Set(Array.from(lines.chunks.values(), ({ stream }) => stream));
    for (const stream of streams) planner.reopen(stream);
    // A reader of the directory learns of damage as of any other, and goes on without those rows.
    lines.onLoss ??= async () =>
      onDamage({ kind: "corrupt", segment: "parts", offset: 0, what: "a frame is damaged" });
  }

  #restoreChunks({ part, tenant, declarations, shares }: OpenedPart): void {
    const { lines, planner, deps } = this.#ingester;
    this.#rows.declare(declarations);
    for (const { key } of declarations) {
      let chunk = lines.chunks.get(key);
      if (chunk === undefined) {
        const stream = this.#restoreStream(tenant, this.#rows.findStream(key)!);
        chunk = lines.restoreChunk(key, stream, deps.clock.ticksMs());
        if (deps.settings.isReplicated) chunk.partialDigests = new ChunkDigests();
      }
      chunk.declarations++;
    }
    for (const { key, rows, bytes, minTime, maxTime } of shares) {
      const chunk = lines.chunks.get(key);
      this.#hasUndeclaredRows ||= chunk === undefined;
      if (chunk === undefined) continue;
      if (chunk.rows === 0) planner.adopt(chunk);
      chunk.rows += rows;
      chunk.bytes += bytes;
      chunk.coverTime(minTime);
      chunk.coverTime(maxTime);
      chunk.addPart(part.number);
      this.#entries += rows;
    }
  }

  async #append(record: Exclude<WalRecord, { kind: "manifest" }>): Promise<void> {
    const ingester = this.#ingester;
    this.hasOlderFormat ||= record.kind !== "rows";
    const found = await this.#rows.read(record);
    ingester.appendLogged(
      requireTenant(record.tenant),
      found.flatMap(({ stream, rows }) => {
        if (stream === undefined) return [];
        this.#entries += rows.end - rows.first;
        return { stream: this.#restoreStream(record.tenant, stream), rows };
      }),
    );
    if (ingester.lines.isBufferFull) await this.#limitMemory();
  }

  #restoreStream(tenant: string, logged: LoggedStream): Stream {
    const { labels, fingerprint, labelText = printLabels(labels) } = logged;
    if (labels.length === 0)
      throw new Corrupt(`stream ${fingerprint} of tenant ${tenant} has no labels`);
    return this.#ingester.instance(requireTenant(tenant)).restore(labels, labelText, fingerprint);
  }

  /** Parts come first, because they can be written while the store is unavailable. */
  async #limitMemory(): Promise<void> {
    const { lines, parts, memory, deps } = this.#ingester;
    const { settings, logger, meter } = deps;
    await lines.seal();
    await parts.writeParts().catch(() => {});
    const ceiling = settings.wal.replayMemoryCeiling || Number.POSITIVE_INFINITY;
    const bytes = lines.parts.reduce((sum, part) => sum + (part.isInMemory ? part.size : 0), 0);
    meter.gauge("loki_ingester_wal_bytes_in_use", memory.holder.usedBytes);
    // An ingester that was full when it stopped must start without the store.
    if (bytes < Math.min(ceiling, memory.holder.maxBytes)) return;
    logger.log("info", "replay reached its memory ceiling, flushing", { bytes, ceiling });
    meter.gauge("loki_ingester_wal_replay_flushing", 1);
    try {
      for (const chunk of lines.chunks.values()) chunk.isReplayed = true;
      await this.#flusher.sweep({ force: true });
    } finally {
      meter.gauge("loki_ingester_wal_replay_flushing", 0);
    }
  }
}

function isWanted(tenant: string, options: RecoveryOptions): boolean {
  return options.tenant === undefined || tenant === options.tenant;
}

/** Throws Corrupt if the tenant ID is not usable as a directory name, as one of Loki's may be. */
function requireTenant(id: string): Tenant {
  const tenant = storedTenant(id);
  if (tenant === undefined) throw new Corrupt(`tenant ID ${JSON.stringify(id)} cannot be stored`);
  return tenant;
}
