/** Writes a large object in parts: some on the way at once, each tried again by itself. */
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { Caller } from "./caller.ts";
import { isConflict, isTaken, RemoteFailure } from "./failure.ts";
import { crcBase64, type Integrity, WHOLE_CRC } from "./integrity.ts";
import type { Attempt, ObjectPlace, UploadPlace, Wire, WriteHow } from "./wire.ts";

/** Larger objects are sent in parts of this size, or of as much as keeps their number legal. */
export const PART_SIZE = 8 * 1024 * 1024;
const PARTS_MAX = 10_000;
/** Parts of one object on the way at once. */
const PARTS_AT_ONCE = 4;

export interface PartsWorld {
  readonly wire: Wire;
  readonly caller: Caller;
  readonly integrity: Integrity;
  /** Whether the object that is there came from this write; one request. */
  readonly isOurs: (attempt: Attempt) => Promise<boolean>;
  /** Asked before the parts are joined; throws what the service would say of a name that is taken. */
  readonly ask: (attempt: Attempt) => Promise<void>;
}

/** S3 wants an upload begun anew when another write came between; so often and no more. */
const UPLOADS_MAX = 5;

/** False when the name is taken and `how` says to leave it alone. Throws RemoteFailure. */
export async function putParts(
  world: PartsWorld,
  place: ObjectPlace,
  bytes: Uint8Array,
  how: WriteHow,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  for (let upload = 1; ; upload++) {
    try {
      return await putOnce(world, place, bytes, how, signal);
    } catch (error) {
      if (!isConflict(error) || upload === UPLOADS_MAX) throw error;
    }
  }
}

async function putOnce(
  world: PartsWorld,
  place: ObjectPlace,
  bytes: Uint8Array,
  { ifAbsent, metadata }: WriteHow,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const { wire, caller } = world;
  const how = { ifAbsent, metadata: { ...metadata, [WHOLE_CRC]: crcBase64(bytes) } };
  const begin = (attempt: Attempt) => wire.beginParts(place, how, attempt);
  const uploadId = await caller.call("put", place, begin, { signal });
  const upload = { ...place, uploadId };
  let joined = false;
  try {
    const etags = await sendParts(world, upload, bytes, signal);
    joined = await join(world, upload, etags, how, signal);
    return joined;
  } finally {
    // Once and in silence: the right to do so may be missing, and the bucket's own rules remove parts too.
    if (!joined) {
      const drop = (attempt: Attempt) => wire.dropParts(upload, attempt);
      const dropped = caller.once("put", drop).catch(() => undefined);
      // Who calls a write off does not wait for a store that may hang.
      if (!signal?.aborted) await dropped;
    }
  }
}

async function sendParts(
  { wire, caller, integrity }: PartsWorld,
  upload: UploadPlace,
  bytes: Uint8Array,
  signal: AbortSignal | undefined,
): Promise<string[]> {
  const partSize = Math.max(PART_SIZE, Math.ceil(bytes.length / (wire.partsMax ?? PARTS_MAX)));
  const count = Math.ceil(bytes.length / partSize);
  // The first part that fails ends the others.
  const failed = new AbortController();
  const either = signal ? AbortSignal.any([signal, failed.signal]) : failed.signal;
  const numbers = Array.from({ length: count }, (_, index) => index + 1);
  // All are waited for, so that no part arrives after the upload was dropped.
  return await mapConcurrent(numbers, PARTS_AT_ONCE, async (number) => {
    const part = integrity.payload(bytes.subarray((number - 1) * partSize, number * partSize));
    const place = { ...upload, number };
    const send = async (attempt: Attempt) => {
      const written = await wire.putPart(place, part, attempt);
      integrity.written(part, written);
      return written.etag ?? "";
    };
    try {
      return await caller.call("put", place, send, {
        signal: either,
        size: part.bytes.length,
      });
    } catch (error) {
      failed.abort(error);
      throw error;
    }
  });
}

async function join(
  { wire, caller, isOurs, ask }: PartsWorld,
  upload: UploadPlace,
  etags: readonly string[],
  how: WriteHow,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  let tries = 0;
  const request = async (attempt: Attempt) => {
    tries = attempt.number;
    // A try whose answer was lost may have joined them, and some services know no upload twice.
    if (tries > 1 && (await isOurs(attempt))) return undefined;
    await ask(attempt);
    try {
      await wire.joinParts(upload, etags, how, attempt);
    } catch (error) {
      // No further try can join these parts: it goes past the Caller.
      if (isConflict(error)) return error;
      throw error;
    }
    return undefined;
  };
  try {
    const conflict = await caller.call("put", upload, request, { signal });
    if (conflict !== undefined) throw conflict;
    return true;
  } catch (error) {
    // The lost try may also have been slow: then the upload is gone, or the name taken, by us.
    const isGone = error instanceof RemoteFailure && error.status === 404;
    const maybeOurs = tries > 1 && (isGone || isTaken(error));
    if (maybeOurs && (await caller.call("get", upload, isOurs, { signal }))) return true;
    if (isTaken(error)) return false;
    throw error;
  }
}
