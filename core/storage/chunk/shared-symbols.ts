/**
 * Shares an in-memory chunk's symbols (metadata names and values) with worker threads. A chunk with
 * trace IDs can have 100,000 symbols, and sending them in messages would make the main thread copy
 * them for every task. Instead, each symbol is appended once to shared memory.
 */

import { decodeSymbols } from "../../lib/bytes/symbols.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { InMemoryBlock, SharedSymbols } from "../../ports/log-source.ts";

const encodedCache = new WeakMap<readonly string[], SharedSymbols>();
const decodedCache = new WeakMap<SharedSymbols, readonly string[]>();

/**
 * Returns a shared-memory snapshot of `symbols`, which must be append-only. Earlier snapshots stay
 * unchanged, since threads may be reading them.
 */
export function shareSymbols(symbols: readonly string[]): SharedSymbols {
  const previous = encodedCache.get(symbols) ?? { count: 0, bytes: new Uint8Array(0) };
  if (previous.count === symbols.length) return previous;
  const added = new ByteWriter();
  for (let index = previous.count; index < symbols.length; index++) added.string(symbols[index]!);
  const size = previous.bytes.length + added.size;
  const fits = size <= previous.bytes.buffer.byteLength;
  // A new buffer has 25% spare room for later symbols.
  const memory = fits ? previous.bytes.buffer : new SharedArrayBuffer(size + (size >> 2));
  const bytes = new Uint8Array(memory, 0, size);
  if (!fits) bytes.set(previous.bytes);
  bytes.set(added.view(), previous.bytes.length);
  const snapshot = { count: symbols.length, bytes };
  encodedCache.set(symbols, snapshot);
  return snapshot;
}

/**
 * Decodes a snapshot. The result is cached, because the blocks of one worker task share the
 * snapshot.
 */
export function decodeSharedSymbols(shared: SharedSymbols): readonly string[] {
  const symbols = decodedCache.get(shared) ?? decodeSymbols(shared.bytes, shared.count);
  decodedCache.set(shared, symbols);
  return symbols;
}

/**
 * Returns a block's content with its symbol list replaced. The content is either compressed bytes
 * or decoded rows.
 */
export function withSymbols(
  content: InMemoryBlock["content"],
  symbols: readonly string[],
): InMemoryBlock["content"] {
  if ("compressed" in content) return { ...content, symbols };
  return content.metadata ? { ...content, metadata: { ...content.metadata, symbols } } : content;
}
