/**
 * Those who follow streams as lines come in. A follower that is slow loses lines and is told which:
 * nothing here waits for it.
 */
import { copyRows } from "../chunk/sort.ts";
import type { CompiledMatcher } from "../labels/matcher.ts";
import { compileMatcher, matchesAll } from "../labels/matcher.ts";
import type { Block, StreamBlock, StreamId } from "../model/block.ts";
import { Drops } from "../model/drops.ts";
import type { Matcher } from "../model/matcher.ts";
import type { Tenant } from "../model/tenant.ts";

/** Memory of the lines that wait for one follower. */
const WAITING_BYTES_MAX = 8 << 20;
/** Drops that are remembered by name until the follower is told; others are counted. */
const DROPS_MAX = 50_000;

export interface Dropped {
  readonly stream: StreamId;
  readonly time: bigint;
}

export class Tailers {
  readonly #byTenant = new Map<Tenant, Set<Tailer>>();

  count(tenant: Tenant): number {
    return this.#byTenant.get(tenant)?.size ?? 0;
  }

  follow(tenant: Tenant, matchers: readonly Matcher[]): Tailer {
    let tailers = this.#byTenant.get(tenant);
    if (tailers === undefined) this.#byTenant.set(tenant, (tailers = new Set()));
    const tailer = new Tailer(matchers.map(compileMatcher), () => {
      tailers.delete(tailer);
      if (tailers.size === 0) this.#byTenant.delete(tenant);
    });
    tailers.add(tailer);
    return tailer;
  }

  /** Hands rows to all who follow their stream. The rows' bytes are copied when somebody does. */
  offer(tenant: Tenant, stream: StreamId, rows: Block, taken: Uint32Array | undefined): void {
    const tailers = this.#byTenant.get(tenant);
    if (tailers === undefined) return;
    let copy: Block | undefined;
    for (const tailer of tailers) {
      if (!tailer.wants(stream)) continue;
      // Rows keep the order they came in, which tail shows.
      copy ??= copyRows(rows, taken);
      tailer.offer({ stream, block: copy });
    }
  }
}

class Tailer {
  readonly #matchers: readonly CompiledMatcher[];
  readonly #leave: () => void;
  /** Whether a stream passes the matchers, decided once a stream. */
  readonly #wanted = new WeakMap<StreamId, boolean>();
  #waiting: StreamBlock[] = [];
  #waitingBytes = 0;
  readonly #dropped = new Drops<Dropped>(DROPS_MAX);
  #wake: (() => void) | undefined;

  constructor(matchers: readonly CompiledMatcher[], leave: () => void) {
    this.#matchers = matchers;
    this.#leave = leave;
  }

  wants(stream: StreamId): boolean {
    let wanted = this.#wanted.get(stream);
    if (wanted === undefined) {
      wanted = matchesAll(this.#matchers, stream.labels);
      this.#wanted.set(stream, wanted);
    }
    return wanted;
  }

  offer(rows: StreamBlock): void {
    const { block } = rows;
    const bytes = memoryOf(block);
    if (this.#waitingBytes + bytes > WAITING_BYTES_MAX) {
      for (const time of block.times) this.#dropped.add({ stream: rows.stream, time });
    } else {
      this.#waiting.push(rows);
      this.#waitingBytes += bytes;
    }
    this.#wake?.();
  }

  /** What has come since the last call, at once; both lists may be empty. */
  take(): { rows: StreamBlock[]; dropped: Dropped[]; droppedMore: number } {
    const { named: dropped, more: droppedMore } = this.#dropped.take();
    const taken = { rows: this.#waiting, dropped, droppedMore };
    this.#waiting = [];
    this.#waitingBytes = 0;
    return taken;
  }

  /** Resolves when there is something to take, or the signal is aborted. */
  async wait(signal: AbortSignal): Promise<void> {
    if (this.#waiting.length > 0 || !this.#dropped.isEmpty || signal.aborted) return;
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

  close(): void {
    this.#leave();
  }
}

/** What a block, a row and a symbol take of memory beside their texts, about. */
const [BLOCK_BYTES, ROW_BYTES, SYMBOL_BYTES] = [512, 16, 32];

/** Lines may be empty, and their metadata large. */
function memoryOf({ rows, text, metadata }: Block): number {
  const symbols = metadata?.symbols.reduce((sum, { length }) => sum + SYMBOL_BYTES + length, 0);
  const ofMetadata = (symbols ?? 0) + (metadata?.pairs.byteLength ?? 0);
  return BLOCK_BYTES + ROW_BYTES * rows + text.length + ofMetadata;
}
