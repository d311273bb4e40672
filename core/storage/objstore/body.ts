/** Reads a response body into one array of its declared size. */
import { NO_RESPONSE, RemoteFailure } from "./failure.ts";

/** Larger bodies are rejected before allocation; such objects are read in ranges. */
const SIZE_MAX = 2 * 1024 ** 3;

/** Returns at most `size` bytes, and fewer if the body ended early. */
export async function readBody(
  chunks: AsyncIterable<Uint8Array>,
  size: number | undefined,
  progress: () => void,
): Promise<Uint8Array> {
  if (size === undefined) return readUnsized(chunks, progress);
  if (!(size >= 0 && size <= SIZE_MAX)) throw incomplete(`a body of ${size} bytes was announced`);
  const bytes = new Uint8Array(size);
  let at = 0;
  for await (const chunk of chunks) {
    progress();
    if (at + chunk.length > size) throw incomplete(`got more than the ${size} bytes announced`);
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes.subarray(0, at);
}

async function readUnsized(chunks: AsyncIterable<Uint8Array>, progress: () => void) {
  const parts: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of chunks) {
    progress();
    parts.push(chunk);
    size += chunk.length;
    if (size > SIZE_MAX) throw incomplete(`a body passed ${SIZE_MAX} bytes`);
  }
  const bytes = new Uint8Array(size);
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

function incomplete(text: string): RemoteFailure {
  return new RemoteFailure("IncompleteBody", NO_RESPONSE, text);
}
