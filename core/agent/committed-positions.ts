/**
 * Tracks the positions that are safe to save. A position is queued with the lines before it and is
 * committed once every server has accepted them, so a crash can resend lines but never skip any.
 */
import type { Position } from "./positions.ts";
import type { QueueRecord } from "./queue-record.ts";

export interface CommittedState {
  /** The sequence number of each client's last completed record, by client name. */
  readonly clients: ReadonlyMap<string, number>;
  readonly positions: ReadonlyMap<string, Position>;
}

export class CommittedPositions {
  readonly #clients: Map<string, number>;
  readonly #positions: Map<string, Position>;
  /** Positions are committed up to this record. */
  #seq: number;
  isDirty = false;

  /**
   * A new client starts where the slowest previous one was, since it may be the same server at
   * another address.
   */
  constructor(clients: readonly string[], { clients: previous, positions }: CommittedState) {
    const slowest = Math.min(...previous.values());
    const start = Number.isFinite(slowest) ? slowest : 0;
    this.#clients = new Map(clients.map((name) => [name, previous.get(name) ?? start]));
    this.#positions = new Map(positions);
    this.#seq = this.seq;
  }

  /** The last record that every client has completed. */
  get seq(): number {
    return Math.min(...this.#clients.values());
  }

  getClientSeq(client: string): number {
    return this.#clients.get(client) ?? 0;
  }

  get state(): CommittedState {
    return { clients: this.#clients, positions: this.#positions };
  }

  /** Each client must report its records in order. */
  markSent(client: string, { seq, positions }: QueueRecord): void {
    this.#clients.set(client, seq);
    this.isDirty = true;
    if (seq <= this.#seq || this.seq < seq) return;
    this.#seq = seq;
    for (const [source, position] of positions) {
      if (position.offset === "") this.#positions.delete(source);
      else this.#positions.set(source, position);
    }
  }

  /** Removes the positions of sources that no longer exist. */
  prune(isGone: (source: string) => boolean): void {
    for (const source of this.#positions.keys()) {
      if (!isGone(source)) continue;
      this.#positions.delete(source);
      this.isDirty = true;
    }
  }
}
