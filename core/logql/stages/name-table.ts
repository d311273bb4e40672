/**
 * Assigns integer IDs to label names, so that per-row state can live in arrays. Log lines can
 * contain any number of distinct names, so parsed names are evicted when there are too many. Names
 * from the query itself are never evicted.
 */

/** The suffix for a parsed label whose name collides with a stream or metadata label. */
const EXTRACTED = "_extracted";

/** Strips the `_extracted` suffix. */
export function bareName(name: string): string {
  return name.endsWith(EXTRACTED) ? name.slice(0, -EXTRACTED.length) : name;
}

/** The label name for a parsed field whose name is already taken. */
export function extractedName(name: string): string {
  return name + EXTRACTED;
}

/** Above this count, parsed names are evicted before the next block. */
const MAX_NAMES = 65_536;

export class NameTable {
  readonly #ids = new Map<string, number>();
  readonly #texts: string[] = [];
  readonly #extracted: (number | undefined)[] = [];
  #pinnedCount = 0;
  /** Incremented by each eviction, which invalidates all unpinned IDs. */
  generation = 0;

  get size(): number {
    return this.#texts.length;
  }

  /** Returns the ID of a name, assigning one if the name is new. */
  id(name: string): number {
    let id = this.#ids.get(name);
    if (id === undefined) {
      id = this.#texts.length;
      this.#ids.set(name, id);
      this.#texts.push(name);
      this.#extracted.push(undefined);
    }
    return id;
  }

  text(id: number): string {
    return this.#texts[id]!;
  }

  /** The ID of the name with the `_extracted` suffix. */
  getExtractedId(id: number): number {
    let other = this.#extracted[id];
    if (other === undefined) {
      other = this.id(extractedName(this.text(id)));
      this.#extracted[id] = other;
    }
    return other;
  }

  /** Protects all current names from eviction. */
  pinAll(): void {
    this.#pinnedCount = this.#texts.length;
  }

  /**
   * Evicts all unpinned names if there are too many, and returns whether it did. Call it only
   * between blocks.
   */
  trim(): boolean {
    if (this.#texts.length <= MAX_NAMES + this.#pinnedCount) return false;
    for (let id = this.#pinnedCount; id < this.#texts.length; id++)
      this.#ids.delete(this.#texts[id]!);
    this.#texts.length = this.#pinnedCount;
    this.#extracted.length = this.#pinnedCount;
    this.#extracted.fill(undefined);
    this.generation++;
    return true;
  }
}
