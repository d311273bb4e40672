/**
 * Prepares plain data (see plain-data.ts) for another thread. Posting a typed array copies it at least
 * twice, through a message that grows in steps. Transferring its buffer copies nothing.
 */

/** A transfer has a fixed cost, so smaller arrays are left to the message. */
const MIN_TRANSFER_BYTES = 8 << 10;

/** Lists the buffers of a value's large arrays. Nothing but the value may use them. */
export function listLargeBuffers(value: unknown): ArrayBuffer[] {
  if (typeof value !== "object" || value === null) return [];
  if (!ArrayBuffer.isView(value))
    return [...new Set(Object.values(value).flatMap(listLargeBuffers))];
  return value.byteLength < MIN_TRANSFER_BYTES ? [] : [value.buffer as ArrayBuffer];
}
