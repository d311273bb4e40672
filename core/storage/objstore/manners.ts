/**
 * Finds out which optional headers a bucket service accepts. S3 has two headers that its lookalikes know or do not:
 *
 *     x-amz-checksum-…  Backblaze B2 refuses it, as 400 "Unsupported header"
 *     If-None-Match     B2, OVH and StorageGRID may answer 501; MinIO and Ceph of before 2024, and some that
 *                       are newer, pass over it and replace the object without a word
 *
 * Which of them it is shows in use. It is said once, and the header is left out from then on.
 */
import type { Journal } from "../../ports/logger.ts";
import { RemoteFailure } from "./failure.ts";

/** Codes of a 400 that may be about a header. An answer without a body has only its status. */
const REFUSALS = new Set([
  "BadRequest",
  "HTTP400",
  "InvalidArgument",
  "InvalidRequest",
  "NotImplemented",
]);

export function isRefusal(error: unknown): error is RemoteFailure {
  if (!(error instanceof RemoteFailure)) return false;
  return error.status === 501 || (error.status === 400 && REFUSALS.has(error.code));
}

export class Manners {
  readonly #journal: Journal;
  #checksums = true;
  /** Undefined until a write has shown it. */
  #conditions: boolean | undefined;

  constructor(journal: Journal) {
    this.#journal = journal;
  }

  /** Whether the service refuses to replace an object; undefined when nobody knows yet. */
  get conditions(): boolean | undefined {
    return this.#conditions;
  }

  keepsConditions(): void {
    this.#conditions = true;
  }

  lacksConditions(why: string): void {
    if (this.#conditions === false) return;
    this.#conditions = false;
    this.#journal.log(
      "warn",
      "the object store has no conditional writes: leases are written, waited for and read back",
      { answer: why },
    );
  }

  /** Sends a request with its checksum header, and without when the service refuses that. */
  async withChecksum<T>(send: (checksum: boolean) => Promise<T>): Promise<T> {
    if (!this.#checksums) return await send(false);
    try {
      return await send(true);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      const answer = await send(false);
      if (this.#checksums) {
        this.#checksums = false;
        const fields = { answer: error.message };
        this.#journal.log("info", "the object store takes no checksum headers", fields);
      }
      return answer;
    }
  }
}
