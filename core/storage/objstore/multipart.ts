/**
 * Uploads a large object in parts: it creates an upload, sends the parts concurrently with
 * individual retries, and completes the upload, which makes the object visible. A failed upload is
 * aborted.
 */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { ObjectBytes } from "../../ports/object-store.ts";
import type {
  Attempt,
  DriverWriteOptions,
  ObjectLocation,
  StoreDriver,
  UploadLocation,
} from "./driver.ts";
import { isConflict, isPreconditionFailed, RemoteFailure } from "./failure.ts";
import { CRC_METADATA_KEY, crcBase64, createPayload, type IntegrityChecker } from "./integrity.ts";
import type { Retrier } from "./retry.ts";

/**
 * The multipart threshold and part size. Parts grow if needed to stay within the provider's part
 * count.
 */
export const PART_SIZE = 8 * 1024 * 1024;
const DEFAULT_MAX_PARTS = 10_000;
const PART_CONCURRENCY = 4;

export interface MultipartDeps {
  readonly driver: StoreDriver;
  readonly retrier: Retrier;
  readonly integrity: IntegrityChecker;
  /** Checks, with one request, whether the stored object came from this write. */
  readonly isOwnWrite: (attempt: Attempt) => Promise<boolean>;
  /**
   * Runs before the upload is completed, and throws a 412 failure if the key must not be
   * overwritten.
   */
  readonly checkAbsent: (attempt: Attempt) => Promise<void>;
}

/** S3 requires a new upload after a conflicting write; this bounds the restarts. */
const MAX_UPLOAD_ATTEMPTS = 5;

/** Returns false if the write is conditional and the key exists. Throws RemoteFailure. */
export async function uploadMultipart(
  deps: MultipartDeps,
  location: ObjectLocation,
  bytes: ObjectBytes,
  options: DriverWriteOptions,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  for (let upload = 1; ; upload++) {
    try {
      return await putOnce(deps, location, bytes, options, signal);
    } catch (error) {
      if (!isConflict(error) || upload === MAX_UPLOAD_ATTEMPTS) throw error;
    }
  }
}

async function putOnce(
  deps: MultipartDeps,
  location: ObjectLocation,
  bytes: ObjectBytes,
  { ifAbsent, metadata }: DriverWriteOptions,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const { driver, retrier } = deps;
  const options = { ifAbsent, metadata: { ...metadata, [CRC_METADATA_KEY]: crcBase64(bytes) } };
  const begin = (attempt: Attempt) => driver.createMultipart(location, options, attempt);
  const uploadId = await retrier.call("put", location, begin, { signal });
  const upload = { ...location, uploadId };
  let completed = false;
  try {
    const etags = await sendParts(deps, upload, bytes, signal);
    completed = await completeUpload(deps, upload, etags, options, signal);
    return completed;
  } finally {
    // Best effort: the permission may be missing, and bucket lifecycle rules also remove parts.
    if (!completed) {
      const abort = (attempt: Attempt) => driver.abortMultipart(upload, attempt);
      const aborted = retrier.once("put", abort).catch(() => undefined);
      // A cancelled write must not wait for a store that may hang.
      if (!signal?.aborted) await aborted;
    }
  }
}

async function sendParts(
  { driver, retrier, integrity }: MultipartDeps,
  upload: UploadLocation,
  bytes: ObjectBytes,
  signal: AbortSignal | undefined,
): Promise<string[]> {
  const partSize = Math.max(
    PART_SIZE,
    Math.ceil(bytes.length / (driver.maxParts ?? DEFAULT_MAX_PARTS)),
  );
  const count = Math.ceil(bytes.length / partSize);
  // The first failure aborts the other parts.
  const failed = new AbortController();
  const combinedSignal = signal ? AbortSignal.any([signal, failed.signal]) : failed.signal;
  const numbers = Array.from({ length: count }, (_, index) => index + 1);
  // Wait for all parts, so that none arrives after the upload is aborted.
  return await mapConcurrent(numbers, PART_CONCURRENCY, async (number) => {
    const part = createPayload(bytes.subarray((number - 1) * partSize, number * partSize));
    const location = { ...upload, number };
    const send = async (attempt: Attempt) => {
      const written = await driver.putPart(location, part, attempt);
      integrity.verifyWrite(part, written);
      return written.etag ?? "";
    };
    try {
      return await retrier.call("put", location, send, {
        signal: combinedSignal,
        size: part.bytes.length,
      });
    } catch (error) {
      failed.abort(error);
      throw error;
    }
  });
}

async function completeUpload(
  { driver, retrier, isOwnWrite, checkAbsent }: MultipartDeps,
  upload: UploadLocation,
  etags: readonly string[],
  options: DriverWriteOptions,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  let tries = 0;
  const request = async (attempt: Attempt) => {
    tries = attempt.number;
    // An attempt whose response was lost may have succeeded, and some services reject a second
    // completion.
    if (tries > 1 && (await isOwnWrite(attempt))) return undefined;
    await checkAbsent(attempt);
    try {
      await driver.completeMultipart(upload, etags, options, attempt);
    } catch (error) {
      // Return the conflict instead of throwing it, so that the Retrier does not retry. Only a new
      // upload can succeed.
      if (isConflict(error)) return error;
      throw error;
    }
    return undefined;
  };
  try {
    const conflict = await retrier.call("put", upload, request, { signal });
    if (conflict !== undefined) throw conflict;
    return true;
  } catch (error) {
    // A slow earlier attempt may have completed since: then we caused the 404 or 412 ourselves.
    const isGone = error instanceof RemoteFailure && error.status === 404;
    const mayBeOwnWrite = tries > 1 && (isGone || isPreconditionFailed(error));
    if (mayBeOwnWrite && (await retrier.call("get", upload, isOwnWrite, { signal }))) return true;
    if (isPreconditionFailed(error)) return false;
    throw error;
  }
}
