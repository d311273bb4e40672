/** Finds the log level of a row: from its metadata, else from its line, else from its stream. */
import { labelValue } from "../labels/labels.ts";
import type { Block, MetadataColumn } from "../model/block.ts";
import type { Labels } from "../model/labels.ts";
import { DETECTED_LEVEL, LEVEL_WORDS, LEVELS } from "../model/levels.ts";

const UNKNOWN = "unknown";
/** Levels that anybody may name: each has a tree of its own, so they must not be many. */
const KNOWN: ReadonlySet<string> = new Set(LEVELS);

export class LevelReader {
  #metadata: MetadataColumn | undefined;
  #ofStream = UNKNOWN;

  start({ metadata }: Block, labels: Labels): void {
    this.#metadata = metadata;
    const named = labelValue(labels, DETECTED_LEVEL) || labelValue(labels, "level");
    this.#ofStream = LEVEL_WORDS.get(named.toLowerCase()) ?? UNKNOWN;
  }

  of(row: number, ofLine: string | undefined): string {
    if (this.#metadata !== undefined) {
      const { symbols, firsts, pairs } = this.#metadata;
      for (let pair = firsts[row]!; pair < firsts[row + 1]!; pair++) {
        // By its text: a table has it twice where a client sent it too.
        if (symbols[pairs[2 * pair]!] !== DETECTED_LEVEL) continue;
        const level = symbols[pairs[2 * pair + 1]!] ?? "";
        return KNOWN.has(level) ? level : UNKNOWN;
      }
    }
    return ofLine ?? this.#ofStream;
  }
}
