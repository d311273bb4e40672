/**
 * Uploads objects to a remote store, in parts if they exceed 8 MiB.
 *
 * Leases and delete requests need a write that succeeds only if the key is new (`ifAbsent`). That
 * uses the If-None-Match header. Some services do not enforce it, so there a writer claims the key:
 *
 * 1. Check that the object does not exist.
 * 2. Write it with a unique write ID.
 * 3. Wait for the longest time that any writer may take from check to write.
 * 4. Read the ID back. The last writer wins, and all writers see the same winner.
 */
import type { Clock, Random } from "../../ports/clock.ts";
import { type ObjectBytes, type PutOptions, readWhole } from "../../ports/object-store.ts";
import { isUnsupportedHeader, type ProviderCapabilities } from "./capabilities.ts";
import type { Attempt, ObjectLocation, StoreDriver } from "./driver.ts";
import { isAbsent, isPreconditionFailed, NO_RESPONSE, RemoteFailure } from "./failure.ts";
import { CRC_METADATA_KEY, createPayload, type IntegrityChecker } from "./integrity.ts";
import { PART_SIZE, uploadMultipart } from "./multipart.ts";
import type { Retrier } from "./retry.ts";

/** The metadata key that identifies which write created an object. */
const WRITE_ID = "lokits-write";

/** The time limit from the existence check to the end of the write. A slower claim fails. */
export const CLAIM_WINDOW_MS = 3000;

export interface ObjectWriterDeps {
  readonly driver: StoreDriver;
  readonly retrier: Retrier;
  readonly clock: Clock;
  readonly random: Random;
  readonly integrity: IntegrityChecker;
  readonly capabilities: ProviderCapabilities;
}

interface Write {
  readonly location: ObjectLocation;
  readonly bytes: ObjectBytes;
  /** A random ID, stored as metadata, by which a writer recognizes its own object. */
  readonly id: string;
  readonly signal: AbortSignal | undefined;
  /**
   * How overwriting is prevented: by the store, through a header, or by checking first whether the
   * object exists. Undefined allows overwriting.
   */
  readonly ifAbsent: "if-none-match" | "check-first" | undefined;
}

export class ObjectWriter {
  readonly #deps: ObjectWriterDeps;

  constructor(deps: ObjectWriterDeps) {
    this.#deps = deps;
  }

  /** Returns false if `ifAbsent` is set and the key exists. Throws RemoteFailure. */
  async put(location: ObjectLocation, bytes: ObjectBytes, options: PutOptions): Promise<boolean> {
    const { capabilities, random, clock } = this.#deps;
    const write = { location, bytes, id: random.bytes(16).toHex(), signal: options.signal };
    if (!options.ifAbsent) return await this.#send({ ...write, ifAbsent: undefined });
    if (capabilities.conditionalWrites === false) return await this.#claim(write);
    // The service may turn out to ignore If-None-Match, so this check also serves as the first step
    // of a claim.
    const checkedMs = clock.ticksMs();
    if (await this.exists(location, options.signal)) return false;
    try {
      const created = await this.#send({ ...write, ifAbsent: "if-none-match" });
      if (!created || (await this.#probeConditionalWrites(write))) return created;
    } catch (error) {
      if (!isUnsupportedHeader(error)) throw error;
      // The service seems to reject If-None-Match, so fall back to a claim. If the rejection had
      // another cause, the claim fails too.
      const created = await this.#claim(write);
      if (created) capabilities.disableConditionalWrites(error.message);
      return created;
    }
    // The service ignored If-None-Match, so the write is finished as a claim.
    return await this.#confirmClaim(write, checkedMs);
  }

  async exists(location: ObjectLocation, signal?: AbortSignal): Promise<boolean> {
    const { retrier, driver } = this.#deps;
    const request = (attempt: Attempt) => driver.head(location, attempt);
    try {
      await retrier.call("get", location, request, { signal });
      return true;
    } catch (error) {
      if (isAbsent(error)) return false;
      throw error;
    }
  }

  /**
   * Tests once whether the service enforces If-None-Match: repeating the first conditional write
   * must fail.
   */
  async #probeConditionalWrites(write: Omit<Write, "ifAbsent">): Promise<boolean> {
    const { capabilities, retrier, driver } = this.#deps;
    if (capabilities.conditionalWrites !== undefined) return capabilities.conditionalWrites;
    // Do not repeat a multipart upload for this; the next small object runs the test.
    if (write.bytes.length > PART_SIZE) return true;
    const payload = createPayload(readWhole(write.bytes));
    const metadata = { [CRC_METADATA_KEY]: payload.crc32c, [WRITE_ID]: write.id };
    const repeatPut = (attempt: Attempt) =>
      capabilities.withChecksum((checksum) =>
        driver.put(write.location, payload, { ifAbsent: true, checksum, metadata }, attempt),
      );
    const options = { signal: write.signal, size: write.bytes.length };
    try {
      await retrier.call("put", write.location, repeatPut, options);
    } catch (error) {
      if (!isPreconditionFailed(error)) throw error;
      capabilities.confirmConditionalWrites();
      return true;
    }
    capabilities.disableConditionalWrites("200 to If-None-Match for an object that is there");
    return false;
  }

  async #claim(write: Omit<Write, "ifAbsent">): Promise<boolean> {
    let checkedMs = 0;
    const onChecked = (ms: number) => {
      checkedMs = ms;
    };
    return (
      (await this.#send({ ...write, ifAbsent: "check-first" }, onChecked)) &&
      (await this.#confirmClaim(write, checkedMs))
    );
  }

  async #confirmClaim({ location, id, signal }: Omit<Write, "ifAbsent">, checkedMs: number) {
    const { retrier, clock } = this.#deps;
    const ms = clock.ticksMs() - checkedMs;
    if (ms > CLAIM_WINDOW_MS) {
      const text = `it took ${Math.round(ms)} ms to claim a name, want ${CLAIM_WINDOW_MS} at most`;
      throw new RemoteFailure("Timeout", NO_RESPONSE, text);
    }
    await clock.sleep(CLAIM_WINDOW_MS, signal);
    const isOwnWrite = (attempt: Attempt) => this.#isOwnWrite(location, id, attempt);
    return await retrier.call("get", location, isOwnWrite, { signal });
  }

  /**
   * Uploads the object, whole or in parts. Returns false if `ifAbsent` prevented the write. During
   * a claim, `onChecked` receives the time of each existence check; the last value is the start of
   * the claim.
   */
  async #send(write: Write, onChecked: (ms: number) => void = () => {}): Promise<boolean> {
    const { location, bytes, id, signal, ifAbsent } = write;
    const { driver, retrier, clock, integrity } = this.#deps;
    const isOwnWrite = (attempt: Attempt) => this.#isOwnWrite(location, id, attempt);
    let firstCheckMs: number | undefined;
    const checkAbsent = async (attempt: Attempt) => {
      if (ifAbsent !== "check-first") return;
      const nowMs = clock.ticksMs();
      firstCheckMs ??= nowMs;
      onChecked(nowMs);
      if (!(await this.#existsNow(location, attempt))) return;
      // If the object is ours, any earlier attempt may have written it, so use the first check's
      // time.
      onChecked(firstCheckMs);
      throw new RemoteFailure("PreconditionFailed", 412);
    };
    if (bytes.length > PART_SIZE) {
      const options = { ifAbsent: ifAbsent === "if-none-match", metadata: { [WRITE_ID]: id } };
      try {
        return await uploadMultipart(
          { driver, retrier, integrity, isOwnWrite, checkAbsent },
          location,
          bytes,
          options,
          signal,
        );
      } catch (error) {
        // Not every S3-compatible service has multipart uploads, and a single request takes up to 5 GB.
        if (!(error instanceof RemoteFailure) || error.status !== 501) throw error;
      }
    }
    return await this.#sendWhole(write, checkAbsent, isOwnWrite);
  }

  async #sendWhole(
    { location, bytes, id, signal, ifAbsent }: Write,
    checkAbsent: (attempt: Attempt) => Promise<void>,
    isOwnWrite: (attempt: Attempt) => Promise<boolean>,
  ): Promise<boolean> {
    const { driver, retrier, integrity, capabilities } = this.#deps;
    const payload = createPayload(readWhole(bytes));
    // Store a CRC, so that readers can verify the object without an MD5 ETag or a service checksum.
    const metadata = {
      [CRC_METADATA_KEY]: payload.crc32c,
      ...(ifAbsent !== undefined && { [WRITE_ID]: id }),
    };
    const options = { ifAbsent: ifAbsent === "if-none-match", metadata };
    let tries = 0;
    const request = async (attempt: Attempt) => {
      tries = attempt.number;
      await checkAbsent(attempt);
      const written = await capabilities.withChecksum((checksum) =>
        driver.put(location, payload, { ...options, checksum }, attempt),
      );
      integrity.verifyWrite(payload, written);
    };
    try {
      await retrier.call("put", location, request, { signal, size: bytes.length });
      return true;
    } catch (error) {
      if (!isPreconditionFailed(error)) throw error;
      // An earlier attempt whose response was lost may have created the object.
      return tries > 1 && (await retrier.call("get", location, isOwnWrite, { signal }));
    }
  }

  async #existsNow(location: ObjectLocation, attempt: Attempt): Promise<boolean> {
    return (await this.#readWriteId(location, attempt)) !== undefined;
  }

  async #isOwnWrite(location: ObjectLocation, id: string, attempt: Attempt): Promise<boolean> {
    return (await this.#readWriteId(location, attempt)) === id;
  }

  /** Returns "" for an object without a write ID, and undefined if the object is missing. */
  async #readWriteId(location: ObjectLocation, attempt: Attempt): Promise<string | undefined> {
    try {
      const { metadata } = await this.#deps.driver.head(location, attempt);
      return metadata[WRITE_ID] ?? "";
    } catch (error) {
      if (isAbsent(error)) return undefined;
      throw error;
    }
  }
}
