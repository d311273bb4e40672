/** One file that is read, once, for all targets whose path it matches. */
import { printMark } from "../../../../adapters/disk/file-mark.ts";
import type { Piece, TailedFile } from "../../../../adapters/disk/tailed-file.ts";
import type { Reader } from "../../../../core/agent/entry.ts";
import type { Destination, Intake } from "../../../../core/agent/intake.ts";
import { LabelSet } from "../../../../core/agent/label-set.ts";
import { type Position, rotatedSource } from "../../../../core/agent/positions.ts";
import { LineCutter } from "./line-cutter.ts";
import { checkSparseFile, HEAD_BYTES, textEncodingOf } from "./text-kind.ts";

export interface FileTarget extends Destination {
  readonly path: string;
  readonly exclude: string;
  readonly encoding: string;
  /** How long a compressed file may still be written to; undefined when such files are not to be read. */
  readonly packedDelayMs: number | undefined;
}

const BACKLOG_BYTES = 16 << 20;

/** Of targets that would give equal lines, one. */
export function destinationsOf(name: string, targets: readonly FileTarget[]): Destination[] {
  const isFirst = (own: FileTarget) =>
    targets.find(({ job, labels }) => job === own.job && labels.text === own.labels.text) === own;
  return targets.filter(isFirst).map(({ job, labels }) => ({
    job,
    labels: LabelSet.of([...labels.labels, ["filename", name]]),
  }));
}

export class FileTail implements Reader {
  /** What positions and the label `filename` call it. */
  readonly name: string;
  readonly file: TailedFile;
  targets: readonly FileTarget[];
  readonly #intake: Intake;
  /** Undefined while there is nothing in the file that would tell how it is written. */
  #cutter: LineCutter | undefined;
  #destinations: readonly Destination[] | undefined;
  #isSaved = false;
  lines = 0;
  dueMs = 0;
  waitMs = 0;
  /** Whether it was read to its end once. */
  hasCaughtUp = false;
  /** The file that had the name before: its lines go first. */
  after: { readonly hasCaughtUp: boolean } | undefined;
  /** Until then it is read though its name is another's, or nobody's; undefined for one that stays. */
  leavesMs: number | undefined;

  constructor(name: string, file: TailedFile, targets: readonly FileTarget[], intake: Intake) {
    this.name = name;
    this.file = file;
    this.targets = targets;
    this.#intake = intake;
  }

  /** The position of a name is that of the file that has it now. */
  get source(): string {
    return this.leavesMs === undefined ? this.name : rotatedSource(this.name, this.file.identity);
  }

  get position(): Position {
    return { offset: String(this.file.offset), mark: printMark(this.file) };
  }

  /** Whether much of what it had from the start is left, and safe where it is. */
  hasBacklog(): boolean {
    const { file } = this;
    const isLong = !this.hasCaughtUp && file.offset > 0 && file.size - file.offset > BACKLOG_BYTES;
    return isLong && this.leavesMs === undefined && file.look() && file.change === "same";
  }

  positionAt(start: number): Position | undefined {
    const { file } = this;
    const { isAsleep } = file;
    if (file.change === "emptied") return undefined;
    try {
      return { offset: String(start), mark: printMark({ ...file, ...file.sumsAt(start) }) };
    } catch {
      // What is gone cannot be read again.
      return undefined;
    } finally {
      if (isAsleep) file.close();
    }
  }

  /** Lines from here on are for these. */
  retarget(targets: readonly FileTarget[]): void {
    this.targets = targets;
    this.#destinations = undefined;
  }

  /** Hands the next lines on; undefined when there are none. Throws when it cannot be read, and NotText. */
  read(isLast = false): Piece | undefined {
    const { file } = this;
    const hasNews = file.look() || (isLast && file.size > file.offset);
    let piece = hasNews && this.#learn() ? file.read(isLast) : undefined;
    if (piece !== undefined) piece = this.#take(piece);
    // An empty file has a position too: it may be filled and rotated while nobody looks.
    if (piece !== undefined || !this.#isSaved) this.save();
    this.hasCaughtUp ||= piece?.isMore !== true;
    return piece;
  }

  save(): void {
    this.#intake.reached(this.source, this.position);
    this.#isSaved = true;
  }

  /** False while the file is empty and nothing was read of it. */
  #learn(): boolean {
    if (this.#cutter !== undefined) return true;
    const head = this.file.bytesAt(0, Math.min(this.file.size, HEAD_BYTES));
    if (head.length === 0 && this.file.offset === 0) return false;
    const cutter = LineCutter.of(textEncodingOf(head, this.targets[0]!.encoding));
    if (this.file.offset === 0 && cutter.lineEnd === undefined && head.includes(0)) {
      if (head[0] === 0 && this.file.dataEnd() === 0) {
        // Preallocated and still empty: the rewind makes the next look read it again.
        this.file.rewind(0);
        return false;
      }
      checkSparseFile(this.file);
    }
    this.#cutter = cutter;
    this.file.lineEnd = this.#cutter.lineEnd;
    return true;
  }

  #take(piece: Piece): Piece {
    const lines = this.#cutter!.cut(piece);
    const originOf = (row: number) => ({ reader: this, start: piece.start + lines.offsets[row]! });
    this.#destinations ??= destinationsOf(this.name, this.targets);
    const taken = this.#intake.takeLines(this.#destinations, lines, originOf);
    this.lines += taken;
    if (taken === lines.count) return piece;
    // A stage wants to wait: the rest comes later.
    this.file.rewind(originOf(taken).start);
    return { ...piece, isMore: true };
  }
}
