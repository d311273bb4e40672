/**
 * Prepares plain data (see plain-data.ts) for another thread. Posting a typed array copies it at least
 * twice, through a message that grows in steps. Transferring its buffer copies nothing.
 */

/** A transfer has a fixed cost, so smaller arrays are left to the message. */
const MIN_TRANSFER_BYTES = 8 << 10;

/** Lists the buffers of a value's large arrays. Nothing but the value may use them. */
export function listLargeBuffers(value: unknown): ArrayBuffer[] {
  const buffers = new Set<ArrayBuffer>();
  mapLargeArrays(value, (array) => {
    buffers.add(array.buffer as ArrayBuffer);
    return array;
  });
  return [...buffers];
}

/** Returns an equal value whose large arrays are copies, and so may be transferred. */
export function copyLargeArrays<T>(value: T): T {
  return mapLargeArrays(value, (array) => array.slice()) as T;
}

function mapLargeArrays(value: unknown, transform: (array: Uint8Array) => Uint8Array): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (ArrayBuffer.isView(value))
    return value.byteLength < MIN_TRANSFER_BYTES ? value : transform(value as Uint8Array);
  if (Array.isArray(value)) return value.map((item) => mapLargeArrays(item, transform));
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [name, mapLargeArrays(field, transform)]),
  );
}
