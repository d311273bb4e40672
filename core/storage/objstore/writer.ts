/**
 * Writes objects: whole, or in parts above 8 MiB; with `ifAbsent` only where there is none. A service that keeps
 * If-None-Match sees to that by itself. For others a write is a claim:
 *
 *     ask      is there an object? then the name is taken
 *     write    with a mark of our own
 *     wait     as long as anybody may take from asking to having written
 *     read     whose mark is it? The last one who wrote has the name, and all who wrote see the same one
 */
import { toHex } from "../../lib/bytes/text.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { PutOptions } from "../../ports/object-store.ts";
import type { Caller } from "./caller.ts";
import { isAbsent, isTaken, NO_ANSWER, RemoteFailure } from "./failure.ts";
import { type Integrity, WHOLE_CRC } from "./integrity.ts";
import { isRefusal, type Manners } from "./manners.ts";
import { PART_SIZE, putParts } from "./parts.ts";
import type { Attempt, ObjectPlace, Wire } from "./wire.ts";

/** The metadata that tells which write made an object, to know our own again. */
const WRITE_ID = "lokits-write";

/** From asking whether there is an object to having written it. Who takes longer has not got the name. */
export const CLAIM_MS = 3000;

export interface WriterParts {
  readonly wire: Wire;
  readonly caller: Caller;
  readonly clock: Clock;
  readonly random: Random;
  readonly integrity: Integrity;
  readonly manners: Manners;
}

interface Write {
  readonly place: ObjectPlace;
  readonly bytes: Uint8Array;
  readonly id: string;
  readonly signal: AbortSignal | undefined;
  /** By the service's own refusal, or by a question right before. */
  readonly ifAbsent: "refused" | "asked" | undefined;
}

export class Writer {
  readonly #parts: WriterParts;

  constructor(parts: WriterParts) {
    this.#parts = parts;
  }

  /** False when the name is taken. Throws RemoteFailure. */
  async put(place: ObjectPlace, bytes: Uint8Array, options: PutOptions): Promise<boolean> {
    const { manners, random, clock } = this.#parts;
    const write = { place, bytes, id: toHex(random.bytes(16)), signal: options.signal };
    if (!options.ifAbsent) return await this.#send({ ...write, ifAbsent: undefined });
    if (manners.conditions === false) return await this.#claim(write);
    const askedMs = clock.ticksMs();
    if (await this.exists(place, options.signal)) return false;
    try {
      const made = await this.#send({ ...write, ifAbsent: "refused" });
      if (!made || (await this.#isKept(write))) return made;
    } catch (error) {
      if (!isRefusal(error)) throw error;
      // Another reason to refuse shows again without the header.
      const made = await this.#claim(write);
      if (made) manners.lacksConditions(error.message);
      return made;
    }
    return await this.#settled(write, askedMs);
  }

  async exists(place: ObjectPlace, signal?: AbortSignal): Promise<boolean> {
    const { caller, wire } = this.#parts;
    const request = (attempt: Attempt) => wire.head(place, attempt);
    try {
      await caller.call("get", place, request, { signal });
      return true;
    } catch (error) {
      if (isAbsent(error)) return false;
      throw error;
    }
  }

  /** Whether the service keeps its word: the first object made so must not be made again. Asked once. */
  async #isKept(write: Omit<Write, "ifAbsent">): Promise<boolean> {
    const { manners, caller, wire } = this.#parts;
    if (manners.conditions !== undefined) return manners.conditions;
    // Parts are not sent twice for this; the next small object will tell.
    if (write.bytes.length > PART_SIZE) return true;
    const part = this.#parts.integrity.payload(write.bytes);
    const metadata = { [WHOLE_CRC]: part.crc32c, [WRITE_ID]: write.id };
    const again = (attempt: Attempt) =>
      manners.withChecksum((checksum) =>
        wire.put(write.place, part, { ifAbsent: true, checksum, metadata }, attempt),
      );
    const how = { signal: write.signal, size: write.bytes.length };
    try {
      await caller.call("put", write.place, again, how);
    } catch (error) {
      if (!isTaken(error)) throw error;
      manners.keepsConditions();
      return true;
    }
    manners.lacksConditions("200 to If-None-Match for an object that is there");
    return false;
  }

  async #claim(write: Omit<Write, "ifAbsent">): Promise<boolean> {
    let askedMs = 0;
    const asked = (ms: number) => {
      askedMs = ms;
    };
    return (
      (await this.#send({ ...write, ifAbsent: "asked" }, asked)) &&
      (await this.#settled(write, askedMs))
    );
  }

  async #settled({ place, id, signal }: Omit<Write, "ifAbsent">, askedMs: number) {
    const { caller, clock } = this.#parts;
    const ms = clock.ticksMs() - askedMs;
    if (ms > CLAIM_MS) {
      const text = `it took ${Math.round(ms)} ms to claim a name, want ${CLAIM_MS} at most`;
      throw new RemoteFailure("Timeout", NO_ANSWER, text);
    }
    await clock.sleep(CLAIM_MS, signal);
    const isOurs = (attempt: Attempt) => this.#isOurs(place, id, attempt);
    return await caller.call("get", place, isOurs, { signal });
  }

  /** `asked` is told when it was asked whether there is an object, before the write that counts. */
  async #send(write: Write, asked: (ms: number) => void = () => {}): Promise<boolean> {
    const { place, bytes, id, signal, ifAbsent } = write;
    const { wire, caller, clock, integrity } = this.#parts;
    const isOurs = (attempt: Attempt) => this.#isOurs(place, id, attempt);
    let firstMs: number | undefined;
    const ask = async (attempt: Attempt) => {
      if (ifAbsent !== "asked") return;
      const nowMs = clock.ticksMs();
      firstMs ??= nowMs;
      asked(nowMs);
      if (!(await this.#isThere(place, attempt))) return;
      // If it is ours after all, an earlier try has written it, who knows when.
      asked(firstMs);
      throw new RemoteFailure("PreconditionFailed", 412);
    };
    if (bytes.length > PART_SIZE) {
      const how = { ifAbsent: ifAbsent === "refused", metadata: { [WRITE_ID]: id } };
      try {
        return await putParts({ wire, caller, integrity, isOurs, ask }, place, bytes, how, signal);
      } catch (error) {
        // Not every S3-compatible service has multipart uploads, and a single request takes up to 5 GB.
        if (!(error instanceof RemoteFailure) || error.status !== 501) throw error;
      }
    }
    return await this.#sendWhole(write, ask, isOurs);
  }

  async #sendWhole(
    { place, bytes, id, signal, ifAbsent }: Write,
    ask: (attempt: Attempt) => Promise<void>,
    isOurs: (attempt: Attempt) => Promise<boolean>,
  ): Promise<boolean> {
    const { wire, caller, integrity, manners } = this.#parts;
    const part = integrity.payload(bytes);
    // Whoever reads it has something to hold it against, be the ETag no MD5 and the service's checksum none.
    const metadata = {
      [WHOLE_CRC]: part.crc32c,
      ...(ifAbsent !== undefined && { [WRITE_ID]: id }),
    };
    const how = { ifAbsent: ifAbsent === "refused", metadata };
    let tries = 0;
    const request = async (attempt: Attempt) => {
      tries = attempt.number;
      await ask(attempt);
      const written = await manners.withChecksum((checksum) =>
        wire.put(place, part, { ...how, checksum }, attempt),
      );
      integrity.written(part, written);
    };
    try {
      await caller.call("put", place, request, { signal, size: bytes.length });
      return true;
    } catch (error) {
      if (!isTaken(error)) throw error;
      // A try whose answer was lost may have been the one that took the name.
      return tries > 1 && (await caller.call("get", place, isOurs, { signal }));
    }
  }

  async #isThere(place: ObjectPlace, attempt: Attempt): Promise<boolean> {
    return (await this.#markOf(place, attempt)) !== undefined;
  }

  async #isOurs(place: ObjectPlace, id: string, attempt: Attempt): Promise<boolean> {
    return (await this.#markOf(place, attempt)) === id;
  }

  /** "" for an object without one, undefined where there is none. */
  async #markOf(place: ObjectPlace, attempt: Attempt): Promise<string | undefined> {
    try {
      const { metadata } = await this.#parts.wire.head(place, attempt);
      return metadata[WRITE_ID] ?? "";
    } catch (error) {
      if (isAbsent(error)) return undefined;
      throw error;
    }
  }
}
