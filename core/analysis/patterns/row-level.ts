/** Finds the log level of a row: from its metadata, else from its line, else from its stream. */
import { labelValue } from "../../lib/labels/labels.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import { DETECTED_LEVEL, LEVEL_WORDS, LEVELS } from "../../model/levels.ts";

const UNKNOWN = "unknown";
/** Only these levels are accepted: each has its own tree, so their number must be bounded. */
const KNOWN_LEVELS: ReadonlySet<string> = new Set(LEVELS);

export class LevelReader {
  #metadata: MetadataColumn | undefined;
  #streamLevel = UNKNOWN;

  start({ metadata }: Block, labels: Labels): void {
    this.#metadata = metadata;
    const named = labelValue(labels, DETECTED_LEVEL) || labelValue(labels, "level");
    this.#streamLevel = LEVEL_WORDS.get(named.toLowerCase()) ?? UNKNOWN;
  }

  read(row: number, lineLevel: string | undefined): string {
    if (this.#metadata !== undefined) {
      const { symbols, firsts, pairs } = this.#metadata;
      for (let pair = firsts[row]!; pair < firsts[row + 1]!; pair++) {
        // Compare by text, since the symbol occurs twice if the client also sent it.
        if (symbols[pairs[2 * pair]!] !== DETECTED_LEVEL) continue;
        const level = symbols[pairs[2 * pair + 1]!] ?? "";
        return KNOWN_LEVELS.has(level) ? level : UNKNOWN;
      }
    }
    return lineLevel ?? this.#streamLevel;
  }
}
