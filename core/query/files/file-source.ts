/** Log files as an index has them: which streams there are, and what they weigh. Their lines are read elsewhere. */
import { compareText } from "../../bytes/text.ts";
import { labelValue } from "../../labels/labels.ts";
import type { StreamId } from "../../model/block.ts";
import type { LogSource, Select, StreamSpans, StreamVolume } from "../../ports/log-source.ts";
import type { FileStream } from "./file-lines.ts";
import { filesFor } from "./file-parts.ts";

export class FileSource implements LogSource {
  readonly #files: readonly FileStream[];

  constructor(files: readonly FileStream[]) {
    this.#files = files;
  }

  async streams(): Promise<StreamSpans[]> {
    return [];
  }

  async labelNames(select: Select): Promise<string[]> {
    const names = this.#labels(select).flatMap((labels) => labels.map(([name]) => name));
    return [...new Set(names)].sort(compareText);
  }

  async labelValues(select: Select, name: string): Promise<string[]> {
    const values = this.#labels(select).map((labels) => labelValue(labels, name));
    return [...new Set(values)].filter((value) => value !== "").sort(compareText);
  }

  async series({ matchers }: Select): Promise<StreamId[]> {
    return filesFor(this.#files, matchers).map(({ stream }) => stream);
  }

  async volume({ matchers }: Select): Promise<StreamVolume[]> {
    return filesFor(this.#files, matchers).map(({ stream, bytes }) => {
      return { stream, chunks: 1, entries: 0, bytes };
    });
  }

  #labels({ matchers }: Select) {
    return filesFor(this.#files, matchers).map(({ stream }) => stream.labels);
  }
}
