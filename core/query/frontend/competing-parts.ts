/**
 * The time splits and shards of one query can use up the memory of a querier, which then rejects
 * some of them. The client could not mend that by retrying, so the frontend retries those parts.
 */
import { BadRequest } from "../../model/errors.ts";
import { MEMORY_WAIT_EXPIRED } from "../engine/runtime/query-memory.ts";

/** Tracks the requests that one query has sent to queriers. */
export class CompetingParts {
  readonly #running = new Set<Promise<unknown>>();
  #successes = 0;

  /**
   * Sends a part. If it finds no memory, it is sent again once another part has succeeded. If none
   * does, other queries hold the memory, and the rejection is thrown.
   */
  async send<T>(request: () => Promise<T>): Promise<T> {
    for (;;) {
      const successesBefore = this.#successes;
      try {
        return await this.#track(request());
      } catch (error) {
        if (!isMemoryRejection(error)) throw error;
        while (this.#successes === successesBefore) {
          if (this.#running.size === 0) throw error;
          await Promise.any(this.#running).catch(() => {});
        }
      }
    }
  }

  async #track<T>(response: Promise<T>): Promise<T> {
    this.#running.add(response);
    try {
      const result = await response;
      this.#successes++;
      return result;
    } finally {
      this.#running.delete(response);
    }
  }
}

function isMemoryRejection(error: unknown): boolean {
  if (!(error instanceof BadRequest)) return false;
  return error.status === 429 && error.message.includes(MEMORY_WAIT_EXPIRED);
}
