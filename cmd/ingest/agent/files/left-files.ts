/** Where files were left off, by what they are and not only by what they are called: reading goes on there. */
import type { Stats } from "node:fs";
import {
  type FileMark,
  isFileOf,
  parseMark,
  printMark,
} from "../../../../adapters/disk/file-mark.ts";
import type { TailedFile } from "../../../../adapters/disk/tailed-file.ts";
import { type Position, rotatedFrom } from "../../../../core/agent/positions.ts";

export interface Place extends FileMark {
  readonly offset: number;
}

export function toPosition(place: Place): Position {
  return { offset: `${place.offset}`, mark: printMark(place) };
}

/** Files that are remembered beside those of the time before. */
const LEFT_MAX = 20_000;

export class LeftFiles {
  /** Of the file that had a name last. */
  readonly #byName = new Map<string, Place>();
  readonly #byIdentity = new Map<string, Place>();
  /** Of the files that had lost a name and were still read at the last stop. */
  readonly #rotated = new Map<string, Place[]>();
  /** Promtail's positions, which do not say which file they are of. */
  readonly #offsets = new Map<string, string>();
  readonly #sizeMax: number;
  /** Names that were being read at the last stop, and have not been taken up again. */
  readonly unclaimed = new Set<string>();

  constructor(saved: ReadonlyMap<string, Position>) {
    this.#sizeMax = saved.size + LEFT_MAX;
    for (const [source, { offset, mark: text }] of saved) {
      const mark = parseMark(text);
      if (mark === undefined) {
        this.#offsets.set(source, offset);
        continue;
      }
      const [place, name] = [{ ...mark, offset: Number(offset) }, rotatedFrom(source)];
      if (name === undefined) this.#byName.set(source, place);
      else this.#rotated.set(name, [...this.rotatedOf(name), place]);
      if (!place.isFinished) this.unclaimed.add(name ?? source);
      const other = this.#byIdentity.get(place.identity);
      if (other === undefined || (place.bornMs - other.bornMs || place.offset - other.offset) > 0)
        this.#byIdentity.set(place.identity, place);
    }
  }

  /** `name` where it is the last file that had one. */
  leave(
    { identity, offset, head, trail, bornMs, copiedMs, isFinished = false }: Place,
    name?: string,
  ): void {
    const place = { identity, offset, head, trail, bornMs, copiedMs, isFinished };
    this.#keep(this.#byIdentity, identity, place);
    if (name !== undefined) this.#keep(this.#byName, name, place);
  }

  lastOf(name: string): Place | undefined {
    return this.#byName.get(name);
  }

  rotatedOf(name: string): readonly Place[] {
    return this.#rotated.get(name) ?? [];
  }

  /** Sets a file to where it was left, if it was, and gives that place. */
  resume(file: TailedFile, stat: Stats, ...likely: (Place | undefined)[]): Place | undefined {
    for (const place of new Set([...likely, this.#byIdentity.get(file.identity)])) {
      if (place === undefined || !isFileOf(place, stat) || place.offset > stat.size) continue;
      const { head, trail } = file.sumsAt(place.offset);
      if (head !== place.head || trail !== place.trail) continue;
      file.rewind(place.offset, place);
      file.copiedMs = place.copiedMs;
      return place;
    }
    return undefined;
  }

  /** Sets a file to where promtail left its name. Throws when that offset is none. */
  takeOver(name: string, file: TailedFile): void {
    const offset = this.#offsets.get(name);
    if (offset === undefined) return;
    if (!/^\d+$/.test(offset)) throw new Error(`its position is "${offset}", want a number`);
    if (Number(offset) <= file.size) file.rewind(Number(offset));
  }

  /** No file has the name, and those that had it are taken care of. */
  claim(name: string): void {
    const last = this.lastOf(name);
    if (last !== undefined) this.#byName.set(name, { ...last, isFinished: true });
    this.#rotated.delete(name);
    this.unclaimed.delete(name);
  }

  /** A file of that name is read now. */
  begun(name: string, { identity }: TailedFile): void {
    for (const places of [this.#byName, this.#rotated, this.#offsets, this.unclaimed])
      places.delete(name);
    this.#byIdentity.delete(identity);
  }

  #keep(places: Map<string, Place>, key: string, place: Place): void {
    places.delete(key);
    places.set(key, place);
    if (places.size > this.#sizeMax) places.delete(places.keys().next().value!);
  }
}
