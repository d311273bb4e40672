/**
 * Frees a large buffer immediately. The garbage collector waits until garbage equals live memory,
 * which doubles the memory of code that processes many large files.
 */
const SIZE_MIN = 24 * 1024;
/** If the buffer has more bytes than this outside the view, they may have another owner. */
const SLACK_MAX = 4096;

/** Detaches the buffer. Only its owner may call this, and no view of it may be used afterwards. */
export function release(bytes: Uint8Array): void {
  const { buffer, byteOffset, byteLength } = bytes;
  const isExclusive = byteOffset === 0 && buffer.byteLength - byteLength <= SLACK_MAX;
  // Small buffers are often slices of a pool in the runtime.
  if (byteLength < SIZE_MIN || !isExclusive || !(buffer instanceof ArrayBuffer)) return;
  // `transfer` is newer than our TypeScript lib. On older runtimes the garbage collector frees it.
  (buffer as Transferable).transfer?.(0);
}

type Transferable = ArrayBuffer & { transfer?(size: number): ArrayBuffer };
