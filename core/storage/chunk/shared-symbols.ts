/**
 * Shares an in-memory chunk's symbols with worker threads. With trace IDs there can be 100,000,
 * which messages would copy one by one for every task on the serving thread. They are instead
 * appended once to shared memory.
 */
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { InMemoryBlock, SharedSymbols } from "../../ports/log-source.ts";
import { decodeSymbols } from "./symbols.ts";

const encodedCache = new WeakMap<readonly string[], SharedSymbols>();
const decodedCache = new WeakMap<SharedSymbols, readonly string[]>();

/**
 * `symbols` must be append-only. Earlier snapshots stay unchanged, since threads may be reading
 * them.
 */
export function shareSymbols(symbols: readonly string[]): SharedSymbols {
  const before = encodedCache.get(symbols) ?? { count: 0, bytes: new Uint8Array(0) };
  if (before.count === symbols.length) return before;
  const added = new ByteWriter();
  for (let at = before.count; at < symbols.length; at++) added.string(symbols[at]!);
  const size = before.bytes.length + added.size;
  const fits = size <= before.bytes.buffer.byteLength;
  const memory = fits ? before.bytes.buffer : new SharedArrayBuffer(size + (size >> 2));
  const bytes = new Uint8Array(memory, 0, size);
  if (!fits) bytes.set(before.bytes);
  bytes.set(added.view(), before.bytes.length);
  const snapshot = { count: symbols.length, bytes };
  encodedCache.set(symbols, snapshot);
  return snapshot;
}

/** Decodes a snapshot once for all blocks of a task. */
export function decodeSharedSymbols(shared: SharedSymbols): readonly string[] {
  const symbols = decodedCache.get(shared) ?? decodeSymbols(shared.bytes, shared.count);
  decodedCache.set(shared, symbols);
  return symbols;
}

/** Returns the content with its symbol list replaced. */
export function withSymbols(
  content: InMemoryBlock["content"],
  symbols: readonly string[],
): InMemoryBlock["content"] {
  if ("packed" in content) return { ...content, symbols };
  return content.metadata ? { ...content, metadata: { ...content.metadata, symbols } } : content;
}
