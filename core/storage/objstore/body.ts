/** Reads a response body into one array of its declared size. */
import { concatBytes } from "../../lib/compress/concat.ts";
import { NO_RESPONSE, RemoteFailure } from "./failure.ts";

/** Larger bodies are rejected before allocation; such objects are read in ranges. */
const MAX_BODY_BYTES = 2 * 1024 ** 3;

/**
 * Collects the body's chunks, calling `onProgress` for each. `size` is the Content-Length, if
 * known. A longer body is an error; a shorter one is returned for the caller to check.
 */
export async function readBody(
  chunks: AsyncIterable<Uint8Array>,
  size: number | undefined,
  onProgress: () => void,
): Promise<Uint8Array> {
  if (size === undefined) return readUnsized(chunks, onProgress);
  if (!(size >= 0 && size <= MAX_BODY_BYTES))
    throw incompleteBodyError(`a body of ${size} bytes was announced`);
  const bytes = new Uint8Array(size);
  let offset = 0;
  for await (const chunk of chunks) {
    onProgress();
    if (offset + chunk.length > size)
      throw incompleteBodyError(`got more than the ${size} bytes announced`);
    bytes.set(chunk, offset);
    offset += chunk.length;
  }
  return bytes.subarray(0, offset);
}

async function readUnsized(chunks: AsyncIterable<Uint8Array>, onProgress: () => void) {
  const parts: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of chunks) {
    onProgress();
    parts.push(chunk);
    size += chunk.length;
    if (size > MAX_BODY_BYTES) throw incompleteBodyError(`a body passed ${MAX_BODY_BYTES} bytes`);
  }
  return concatBytes(parts, size);
}

function incompleteBodyError(text: string): RemoteFailure {
  return new RemoteFailure("IncompleteBody", NO_RESPONSE, text);
}
