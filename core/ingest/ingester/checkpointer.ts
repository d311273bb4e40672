/**
 * Moves the rows of the log into a part, and records in a checkpoint which parts and chunks the store
 * still lacks. The steps are ordered so that a crash between any two loses nothing:
 *
 * 1. The log is rolled and the buffer is sealed at the same moment, so both end with the same row.
 * 2. The parts are written and synced.
 * 3. The checkpoint gets its name. Until then, a start ignores the new parts and replays the log.
 * 4. The older segments are removed, and the parts that the checkpoint does not list.
 */

import { utf8 } from "../../lib/bytes/text.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { writeCheckpoint } from "../../storage/wal/checkpoint.ts";
import type { IdentityFile } from "../../storage/wal/identity-file.ts";
import { FORMAT_GUARD } from "../../storage/wal/layout.ts";
import { encodeManifest } from "../../storage/wal/manifest.ts";
import { writeSyncedFile } from "../../storage/wal/small-files.ts";
import type { WalWriter } from "../../storage/wal/writer.ts";
import type { Ingester } from "./ingester.ts";
import type { WalLosses } from "./wal-losses.ts";

const GUARD_TEXT = `This WAL may have unflushed lines that Loki and lokits before 0.7.0 cannot read.
This file keeps them from starting. Deleting it would lose those lines.

To go back, start the lokits that wrote this directory, and stop it with a flush.
If that is not possible:
  1. lokits wal-replay THIS_DIRECTORY --store BUCKET [--config.file FILE]
  2. Move this directory away, or empty it.
`;

export interface CheckpointerDeps {
  readonly ingester: Ingester;
  readonly disk: WalDisk;
  readonly identity: IdentityFile | undefined;
  readonly losses: WalLosses | undefined;
}

export class Checkpointer {
  readonly #deps: CheckpointerDeps;
  /** The end of the promise chain that runs checkpoints one at a time. */
  #last: Promise<void> = Promise.resolve();
  /** The checkpoint that has not started yet, which later requests share. */
  #queued: Promise<void> | undefined;
  #isGuarded = false;

  constructor(deps: CheckpointerDeps) {
    this.#deps = deps;
  }

  get idle(): Promise<void> {
    return this.#last;
  }

  /** Resolves when a checkpoint covers all rows so far. The buffer is sealed even if it fails. */
  run(wal: WalWriter): Promise<void> {
    this.#queued ??= this.#last.then(() => {
      this.#queued = undefined;
      return this.#write(wal);
    });
    this.#last = this.#queued.catch(() => {});
    return this.#queued;
  }

  /** Call it before a record of this format counts. It never rejects, since the record is safe anyway. */
  async addGuard(): Promise<void> {
    const { disk, ingester } = this.#deps;
    if (this.#isGuarded) return;
    try {
      if (!(await disk.list("")).includes(FORMAT_GUARD))
        await writeSyncedFile(disk, FORMAT_GUARD, utf8(GUARD_TEXT));
      this.#isGuarded = true;
    } catch (err) {
      ingester.deps.logger.log("warn", `failed to write ${FORMAT_GUARD} to the WAL directory`, {
        err,
      });
    }
  }

  /** Leaves a directory that Loki can use. Call it after the last checkpoint, if all is stored. */
  async removeGuard(): Promise<void> {
    await this.#deps.disk.remove(FORMAT_GUARD);
    this.#isGuarded = false;
  }

  async #write(wal: WalWriter): Promise<void> {
    const { ingester, disk, identity, losses } = this.#deps;
    const { lines, parts, deps } = ingester;
    const { meter, clock } = deps;
    const startMs = clock.ticksMs();
    meter.count("loki_ingester_checkpoint_creations_total", 1);
    try {
      const rolled = wal.roll();
      rolled.catch(() => {});
      await lines.seal();
      const index = await rolled;
      const manifest = await parts.writeParts();
      const records = manifest.parts.length > 0 ? [encodeManifest(manifest)] : [];
      if (records.length > 0) await this.addGuard();
      await writeCheckpoint(disk, index, records);
      parts.noteCheckpoint(manifest.parts);
      await wal.truncate(index);
      const checkpoint = { index, records: records.length };
      const { lastReservedKey } = lines;
      await Promise.all([identity?.update({ checkpoint, lastReservedKey }), losses?.narrow()]);
      await parts.removeRetired();
    } catch (error) {
      meter.count("loki_ingester_checkpoint_creations_failed_total", 1);
      throw error;
    }
    meter.observe("loki_ingester_checkpoint_duration_seconds", (clock.ticksMs() - startMs) / 1000);
  }
}
