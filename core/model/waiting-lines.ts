/** Lines that wait for whoever follows them. One who is slow loses lines and is told which: nothing waits for it. */
import type { StreamBlock, StreamId } from "./block.ts";
import { Drops } from "./drops.ts";

/** Memory of the lines that wait. */
const WAITING_BYTES_MAX = 8 << 20;
/** Drops that are remembered by name until the follower is told; others are counted. */
const DROPS_MAX = 50_000;

interface Dropped {
  readonly stream: StreamId;
  readonly time: bigint;
}

export class WaitingLines {
  #rows: StreamBlock[] = [];
  #bytes = 0;
  readonly #dropped = new Drops<Dropped>(DROPS_MAX);
  #wake: (() => void) | undefined;

  /** `bytes` is the memory that the rows keep. */
  add(rows: StreamBlock, bytes: number): void {
    if (this.#bytes + bytes > WAITING_BYTES_MAX) {
      for (const time of rows.block.times) this.#dropped.add({ stream: rows.stream, time });
    } else {
      this.#rows.push(rows);
      this.#bytes += bytes;
    }
    this.#wake?.();
  }

  /** What has come since the last call, at once; both lists may be empty. */
  take(): { rows: StreamBlock[]; dropped: Dropped[]; droppedMore: number } {
    const { named: dropped, more: droppedMore } = this.#dropped.take();
    const taken = { rows: this.#rows, dropped, droppedMore };
    this.#rows = [];
    this.#bytes = 0;
    return taken;
  }

  /** Resolves when there is something to take, or the signal is aborted. */
  async wait(signal: AbortSignal): Promise<void> {
    if (this.#rows.length > 0 || !this.#dropped.isEmpty || signal.aborted) return;
    await new Promise<void>((resolve) => {
      const done = () => {
        signal.removeEventListener("abort", done);
        this.#wake = undefined;
        resolve();
      };
      this.#wake = done;
      signal.addEventListener("abort", done);
    });
  }
}
