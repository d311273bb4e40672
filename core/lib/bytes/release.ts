/**
 * Frees a large buffer immediately. The garbage collector waits until garbage equals live memory,
 * which doubles the memory of code that processes many large files.
 */
const MIN_SIZE = 24 * 1024;
/** If the buffer has more bytes than this outside the view, they may have another owner. */
const MAX_SLACK = 4096;

/** Detaches the buffer. Only its owner may call this, and no view of it may be used afterwards. */
export function release(bytes: Uint8Array): void {
  const { buffer, byteOffset, byteLength } = bytes;
  const isExclusive = byteOffset === 0 && buffer.byteLength - byteLength <= MAX_SLACK;
  // Small buffers are often slices of a pool in the runtime.
  if (byteLength < MIN_SIZE || !isExclusive || !(buffer instanceof ArrayBuffer)) return;
  buffer.transfer(0);
}
