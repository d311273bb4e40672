/**
 * Skip files for blocks in memory, where most queries look. They are made behind a query that has read the blocks, so that
 * the next one need not: lines that nobody asks for cost nothing. Each is of a run of blocks, and goes with its chunk.
 *
 *     chunk   [ block block block | block | block block ][ head ]
 *               run                 run     not yet
 */

import { BufferLoan } from "../bytes/spare.ts";
import type { CutBlock } from "../chunk/cut-block.ts";
import type { MakeFilter } from "../chunk/cut-blocks.ts";
import type { ChunkRef } from "../model/chunk-ref.ts";
import type { Tenant } from "../model/tenant.ts";
import type { HeldBlock } from "../ports/log-source.ts";
import type { Filters } from "../skip/block-filters.ts";
import { SkipFile } from "../skip/skip-file.ts";
import { filterOf } from "../skip/text-filter.ts";
import { Later } from "../store/later.ts";
import { heldBlock } from "../store/open-span.ts";
import type { SkipFiles } from "../store/skip-files.ts";
import type { Ingester } from "./ingester.ts";
import type { MemChunk, Stream } from "./stream.ts";

/** When there is no room, what has left memory is looked for no more often than this. */
const RECOUNT_MS = 10_000;
/** Who has looked for a needle is expected back for so long. */
const SEARCHED_MS = 120_000;

export interface HeldSkipParts {
  /** Undefined for blocks that have none. */
  make(blocks: readonly HeldBlock[], filters: Filters): Promise<Uint8Array | undefined>;
  /** Those of the bucket that has a chunk. */
  stored(ref: ChunkRef): SkipFiles | undefined;
  /** Beyond so many bytes no more are made. */
  readonly bytesMax: number;
}

export interface HeldChunk {
  readonly tenant: Tenant;
  readonly stream: Stream;
  readonly chunk: MemChunk;
}

/** The blocks of a chunk after the run before, up to `end`. */
export interface Run {
  readonly end: number;
  readonly file: SkipFile | undefined;
}

const NO_RUNS: readonly Run[] = [];

export class HeldSkipFiles {
  readonly #ingester: Ingester;
  readonly #parts: HeldSkipParts;
  /** A chunk that is put in order has another list of blocks, and so no runs. */
  readonly #runs = new WeakMap<readonly CutBlock[], readonly Run[]>();
  readonly #asked = new WeakSet<MemChunk>();
  readonly #later: Later<HeldChunk>;
  /** Too many rather than too few: files of chunks that have left count until the next look. */
  #bytes = 0;
  #countedMs = Number.NEGATIVE_INFINITY;

  constructor(ingester: Ingester, parts: HeldSkipParts) {
    this.#ingester = ingester;
    this.#parts = parts;
    this.#later = new Later(
      (held) => this.#extend(held).finally(() => this.#asked.delete(held.chunk)),
      // The query that has asked has the processor first.
      { clock: ingester.parts.clock, waitsMax: () => 1 },
    );
  }

  /**
   * For streams in which a needle is looked for now. Their blocks get filters as they are cut, so that the next needle need not
   * wait for runs: those are seconds behind where lines come fast.
   */
  filtersForAWhile(): MakeFilter {
    const { clock } = this.#ingester.parts;
    const untilMs = clock.ticksMs() + SEARCHED_MS;
    // Each in a turn of its own: a large push ends several blocks, and a filter takes a millisecond.
    return (rows) =>
      clock.ticksMs() < untilMs ? clock.sleep(0).then(() => filterOf(rows)) : undefined;
  }

  /** The runs that a chunk begins with. For its other blocks there will be one later. */
  runsOf(held: HeldChunk): readonly Run[] {
    const { tenant, stream, chunk } = held;
    const { builder, storedAs: ref } = chunk;
    const { blocks } = builder;
    const runs = this.#runs.get(blocks) ?? NO_RUNS;
    if (endOf(runs) === blocks.length) return runs;
    const file =
      ref && this.#parts.stored(ref)?.held({ tenant, fingerprint: stream.fingerprint, ref });
    if (file?.blocks === blocks.length) return [{ end: file.blocks, file }];
    if (!this.#asked.has(chunk)) {
      this.#asked.add(chunk);
      this.#later.add(held);
    }
    return runs;
  }

  async #extend({ tenant, stream: { fingerprint }, chunk }: HeldChunk): Promise<void> {
    const { builder, storedAs: ref } = chunk;
    // A process that only ingests has it in memory from now on.
    if (ref !== undefined) await this.#parts.stored(ref)?.get({ tenant, fingerprint, ref }, {});
    // One that is closed is stored soon, and gets a file then.
    if (chunk.closed || !this.#hasRoom()) return;
    const { blocks } = builder;
    const runs = this.#runs.get(blocks) ?? NO_RUNS;
    const first = endOf(runs);
    const end = endOfRun(blocks, first);
    const filters = blocks.slice(first, end).map(({ filter }) => filter);
    const loan = new BufferLoan();
    const lines = builder.cutHandles(loan).slice(first, end).map(heldBlock);
    const bytes = await this.#parts.make(lines, filters).finally(() => loan.end());
    let counted = 0;
    const count = () => {
      this.#bytes += (file?.size ?? 0) - counted;
      counted = file?.size ?? 0;
    };
    const file: SkipFile | undefined = bytes && new SkipFile(bytes, count);
    this.#runs.set(blocks, [...runs, { end, file }]);
    count();
  }

  #hasRoom(): boolean {
    const nowMs = this.#ingester.parts.clock.ticksMs();
    if (this.#bytes >= this.#parts.bytesMax && nowMs - this.#countedMs >= RECOUNT_MS) {
      this.#countedMs = nowMs;
      this.#bytes = 0;
      for (const instance of this.#ingester.instances())
        for (const stream of instance.streams()) this.#bytes += this.#bytesOf(stream);
    }
    return this.#bytes < this.#parts.bytesMax;
  }

  #bytesOf({ chunks }: Stream): number {
    let bytes = 0;
    for (const { builder } of chunks)
      for (const { file } of this.#runs.get(builder.blocks) ?? NO_RUNS) bytes += file?.size ?? 0;
    return bytes;
  }
}

function endOf(runs: readonly Run[]): number {
  return runs.at(-1)?.end ?? 0;
}

/** Blocks that touch may have an entry in common, which an outline would have twice: they are of different runs. */
function endOfRun(blocks: readonly CutBlock[], first: number): number {
  let end = first + 1;
  while (end < blocks.length && blocks[end]!.minTime !== blocks[end - 1]!.maxTime) end++;
  return end;
}
