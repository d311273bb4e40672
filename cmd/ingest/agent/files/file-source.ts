/** The files of all targets: a piece of each in turn, so that a long one keeps no other waiting. */
import { existsSync, readFileSync } from "node:fs";
import { Moved } from "../../../../adapters/disk/tailed-file.ts";
import { msOf } from "../../../../core/agent/config/raw.ts";
import type { ShownTarget } from "../../../../core/agent/pages.ts";
import type { TargetTable } from "../../../../core/agent/target-table.ts";
import type { Item } from "../../../../core/config/value.ts";
import type { Meter } from "../../../../core/ports/meter.ts";
import { reasonOf, type Source, type SourceParts } from "../sources/source.ts";
import { CompressedRotations } from "./compressed-rotations.ts";
import type { FileTail, FileTarget } from "./file-tail.ts";
import { LOOKS_PER_SECOND, Matches } from "./matches.ts";
import { PackedFiles } from "./packed-files.ts";
import { possibleLogs } from "./predecessors.ts";
import { measureFiles, type ReadFile, shownFiles } from "./report.ts";
import { LEAVING_MS, Tails } from "./tails.ts";
import { isPackedName, NotText } from "./text-kind.ts";

/** After so long sockets and timers have their turn. */
const STRETCH_MS = 5;

export class FileSource implements Source {
  readonly #parts: SourceParts;
  readonly #table: TargetTable;
  readonly #tails: Tails;
  readonly #packed: PackedFiles;
  readonly #compressed: CompressedRotations;
  readonly #matches: Matches;
  /** How often a file that is written to is looked at, and one that is not. */
  readonly #pollMs: { readonly min: number; readonly max: number };
  /** Of more files each is open only while it is read. */
  readonly #openMax = Math.min(8000, descriptorsMax() / 2);
  /** Why files and patterns are not read. */
  readonly #failed = new Map<string, string>();
  #hasFinishedRotated = false;

  constructor(table: TargetTable, settings: Item, parts: SourceParts) {
    const poll = (end: string) =>
      Math.max(1, msOf(settings[`global.file_watch_config.${end}_poll_frequency`]));
    this.#parts = parts;
    this.#table = table;
    this.#pollMs = { min: poll("min"), max: poll("max") };
    this.#compressed = new CompressedRotations(parts);
    this.#tails = new Tails(parts, this.#compressed);
    this.#packed = new PackedFiles(parts);
    this.#matches = new Matches({
      table,
      clock: parts.clock,
      syncMs: msOf(settings["target_config.sync_period"]),
      pollMs: this.#pollMs.min,
      failed: (path, error) => this.#fail(path, [], error),
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, isOnce, journal } = this.#parts;
    const tails = this.#tails.all;
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      if ((isFirst || !isOnce) && this.#matches.refresh()) this.#sync();
      this.#packed.start(signal);
      this.#compressed.start(signal);
      const nextMs = await this.#round(signal);
      if (isOnce && [...tails].every(({ hasCaughtUp }) => hasCaughtUp)) break;
      await clock.sleep(nextMs - clock.ticksMs(), signal);
    }
    await this.#packed.start(signal);
    await this.#compressed.start(signal);
    if (
      isOnce &&
      this.#matches.files.size === 0 &&
      !this.#hasFinishedRotated &&
      this.targets().length > 0
    )
      journal.log("error", "no file matches the __path__ of a target");
  }

  close(): void {
    for (const { file } of this.#tails.all) file.close();
  }

  targets(): ShownTarget[] {
    const read = new Map(this.#files().map((file) => [file.name, file]));
    return shownFiles(this.#table, { matched: this.#matches.files, read, failed: this.#failed });
  }

  measure(meter: Meter): void {
    measureFiles(this.#files(), meter);
  }

  #files(): ReadFile[] {
    const plain = Array.from(this.#tails.named.values(), ({ name, lines, file }) => ({
      name,
      lines,
      offset: file.offset,
      size: file.size,
    }));
    return [...plain, ...this.#packed.files.values()];
  }

  #sync(): void {
    const { files } = this.#matches;
    const rotations: string[] = [];
    for (const [name, targets] of files) {
      const tail = this.#tails.named.get(name);
      if (tail !== undefined) tail.retarget(targets);
      else if (possibleLogs(name).some((log) => files.has(log))) rotations.push(name);
      else this.#begin(name, targets);
    }
    // A log comes first, so that it can claim what was rotated from it.
    for (const name of rotations.sort((a, b) => a.length - b.length))
      this.#begin(name, files.get(name)!);
    for (const name of this.#tails.unclaimed) if (!existsSync(name)) this.#finishRotated(name);
    this.#packed.keep(files);
    for (const name of this.#failed.keys())
      if (!files.has(name) && !/[[\\]/.test(name)) this.#failed.delete(name);
  }

  #finishRotated(name: string): void {
    try {
      const targets = this.#matches.targetsFor(name);
      if (targets.length === 0) return;
      this.#tails.finish(name, targets);
      this.#hasFinishedRotated = true;
    } catch (error) {
      this.#fail(name, [], error);
    }
  }

  /** Gives the moment at which there may be more. */
  async #round(signal: AbortSignal): Promise<number> {
    const { clock, intake, isOnce } = this.#parts;
    const [tails, { min, max }] = [this.#tails.all, this.#pollMs];
    const now = clock.ticksMs();
    const idleMs = Math.max(max, (1000 * tails.size) / LOOKS_PER_SECOND);
    let [nextMs, turnMs] = [now + min, now];
    for (const tail of tails) {
      if (tail.dueMs > now + min / 2 || (isOnce && tail.hasCaughtUp)) continue;
      if (signal.aborted) break;
      if (tail.after?.hasCaughtUp === false) continue;
      tail.after = undefined;
      const pausedMs = tail.targets.reduce(
        (ms, { job }) => Math.max(ms, intake.pausedUntilMs(job)),
        0,
      );
      if (pausedMs > now) {
        nextMs = Math.min(nextMs, pausedMs);
        continue;
      }
      // Old lines stay in their file while servers are behind: in the queue every new line would wait for them.
      if (!tail.hasCaughtUp && this.#parts.isBehind() && tail.hasBacklog()) {
        tail.waitMs = Math.min(min, 1.5 * tail.waitMs + 2);
        nextMs = Math.min(nextMs, now + tail.waitMs);
        continue;
      }
      const found = this.#read(tail);
      tail.waitMs = found === "nothing" ? Math.min(idleMs, Math.max(min, 2 * tail.waitMs)) : min;
      if (found === "more") [tail.waitMs, nextMs] = [0, now];
      tail.dueMs = now + tail.waitMs;
      // Who has used up what a limit allows goes to the end of the line.
      if (tail.targets.some(({ job }) => intake.pausedUntilMs(job) > now) && tails.delete(tail))
        tails.add(tail);
      if (intake.isFull) await intake.flush();
      if (clock.ticksMs() - turnMs < STRETCH_MS) continue;
      await clock.sleep(0);
      turnMs = clock.ticksMs();
    }
    return nextMs;
  }

  #read(tail: FileTail): "more" | "some" | "nothing" {
    const [{ file, name }, tails, { clock, isOnce }] = [tail, this.#tails, this.#parts];
    try {
      const isNamed = tail.leavesMs === undefined;
      if (isNamed && file.offset === 0 && file.copiedMs > 0 && file.look()) tails.adoptCopies(tail);
      if (tail.after !== undefined) return "more";
      const piece = tail.read(isOnce);
      if (piece !== undefined && !isNamed) tail.leavesMs = clock.ticksMs() + LEAVING_MS;
      this.#failed.delete(name);
      if (isNamed && file.change === "same" && tails.all.size > this.#openMax) file.close();
      if (piece?.isMore) return "more";
      this.#moveOn(tail, piece === undefined);
      return piece === undefined ? "nothing" : "some";
    } catch (error) {
      tails.end(tail);
      this.#fail(name, tail.targets, error);
      return "nothing";
    }
  }

  /** After the last line that there is for now. */
  #moveOn(tail: FileTail, isQuiet: boolean): void {
    const { file, name, leavesMs } = tail;
    const targets = this.#matches.files.get(name);
    if (leavesMs === undefined) {
      if (file.change === "same" && targets !== undefined) return;
      this.#tails.retire(tail);
      if (targets !== undefined) this.#begin(name, targets);
    } else if (isQuiet && (file.isUnlinked || this.#parts.clock.ticksMs() >= leavesMs)) {
      if (tail.read(true)?.isMore) return;
      this.#tails.end(tail);
      // A path may match it by its new name.
      this.#matches.expire();
    }
  }

  #begin(name: string, targets: readonly FileTarget[]): void {
    try {
      if (isPackedName(name)) throw new NotText("it is compressed", true);
      const file = this.#tails.begin(name, targets)?.file;
      if (this.#matches.files.size > this.#openMax) file?.close();
      else file?.open();
    } catch (error) {
      this.#fail(name, targets, error);
    }
  }

  /** A file that cannot be read is tried again when paths are matched next, and told of once. */
  #fail(name: string, targets: readonly FileTarget[], error: unknown): void {
    const { journal, meter } = this.#parts;
    const isPacked = error instanceof NotText && error.isPacked;
    const unpacking = targets.filter(({ packedDelayMs }) => packedDelayMs !== undefined);
    if (error instanceof Moved && !this.#parts.isOnce) this.#matches.expire();
    else if (isPacked && unpacking.length > 0) this.#packed.add(name, unpacking);
    else if (!this.#failed.has(name)) {
      const reason = reasonOf(error) + (isPacked ? ", and decompression is not enabled" : "");
      this.#failed.set(name, reason);
      const level = error instanceof NotText ? "warn" : "error";
      journal.log(level, "failed to start tailer", { filename: name, error: reason });
      meter.count("promtail_targets_failed_total", 1, { reason: "tailer" });
    }
  }
}

/** Files that this process may have open. */
function descriptorsMax(): number {
  try {
    return Number(/Max open files\s+(\d+)/.exec(readFileSync("/proc/self/limits", "utf8"))![1]);
  } catch {
    // Only Linux tells.
    return 4096;
  }
}
