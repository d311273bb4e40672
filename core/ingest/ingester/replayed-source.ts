/** Delays queries until the WAL is replayed, since earlier results would silently lack lines. */
import { unlessAborted } from "../../lib/concurrency/unless-aborted.ts";
import type { StreamId } from "../../model/block.ts";
import type {
  LogSource,
  ReadHints,
  Select,
  StreamSpans,
  StreamVolume,
} from "../../ports/log-source.ts";

export class ReplayedSource implements LogSource {
  readonly #source: LogSource;
  readonly #replayed: Promise<void>;

  constructor(source: LogSource, replayed: Promise<void>) {
    this.#source = source;
    this.#replayed = replayed;
  }

  async streams(select: Select, hints?: ReadHints): Promise<StreamSpans[]> {
    await this.#ready(select);
    return await this.#source.streams(select, hints);
  }

  async labelNames(select: Select): Promise<string[]> {
    await this.#ready(select);
    return await this.#source.labelNames(select);
  }

  async labelValues(select: Select, name: string): Promise<string[]> {
    await this.#ready(select);
    return await this.#source.labelValues(select, name);
  }

  async series(select: Select): Promise<StreamId[]> {
    await this.#ready(select);
    return await this.#source.series(select);
  }

  async volume(select: Select): Promise<StreamVolume[]> {
    await this.#ready(select);
    return await this.#source.volume(select);
  }

  /** Waits for the replay or the query's cancellation. */
  async #ready({ signal }: Select): Promise<void> {
    if (signal === undefined) return await this.#replayed;
    await unlessAborted(signal, this.#replayed);
    signal.throwIfAborted();
  }
}
