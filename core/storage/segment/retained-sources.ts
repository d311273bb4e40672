/**
 * Sends the sources of a merge to another thread only once. A merge has one task for each segment that
 * it writes, and consecutive tasks share most of their sources. Copying those for each task would block
 * the thread that answers requests.
 */
import type { MemoryGroupData } from "./memory-group.ts";
import type { GroupTask } from "./memory-group-task.ts";

/** A source has no data if the previous merge task had it too. */
export interface SentGroupTask extends Omit<GroupTask, "sources"> {
  readonly sources: readonly { readonly id: number; readonly data?: MemoryGroupData }[];
}

/** Resolves to undefined if the receiver no longer has a source. */
type SendTask = (task: SentGroupTask) => Promise<MemoryGroupData | undefined>;

export class SourceSender {
  readonly #send: SendTask;
  readonly #ids = new WeakMap<MemoryGroupData, number>();
  #lastId = 0;
  #sentIds: readonly number[] = [];

  constructor(send: SendTask) {
    this.#send = send;
  }

  async run(task: GroupTask): Promise<MemoryGroupData> {
    for (const data of task.sources) if (!this.#ids.has(data)) this.#ids.set(data, ++this.#lastId);
    const sources = task.sources.map((data) => ({ id: this.#ids.get(data)!, data }));
    const sentIds = this.#sentIds;
    if (sources.length > 0) this.#sentIds = sources.map(({ id }) => id);
    const reduced = sources.map(({ id, data }) => (sentIds.includes(id) ? { id } : { id, data }));
    const result = await this.#send({ ...task, sources: reduced });
    return result ?? (await this.#send({ ...task, sources }))!;
  }
}

export class SourceReceiver {
  #sources = new Map<number, MemoryGroupData>();

  /** Returns undefined if a source is missing, because of `clear` or a restart of the thread. */
  restore(task: SentGroupTask): GroupTask | undefined {
    const sources = new Map<number, MemoryGroupData>();
    for (const { id, data = this.#sources.get(id) } of task.sources) {
      if (data === undefined) return undefined;
      sources.set(id, data);
    }
    if (sources.size > 0) this.#sources = sources;
    return { ...task, sources: [...sources.values()] };
  }

  clear(): void {
    this.#sources = new Map();
  }
}
