/**
 * The symbols of a chunk in memory, for other threads. With trace ids there are a hundred thousand, and a message would copy each by
 * itself for every task, on the thread that answers. So they are written once into memory that threads share, and added to as they grow.
 */
import { ByteWriter } from "../bytes/writer.ts";
import type { HeldBlock, SharedSymbols } from "../ports/log-source.ts";
import { decodeSymbols } from "./symbols.ts";

const written = new WeakMap<readonly string[], SharedSymbols>();
const read = new WeakMap<SharedSymbols, readonly string[]>();

/** `symbols` only ever grow. What was given before stays as it is: threads may be reading it. */
export function sharedSymbols(symbols: readonly string[]): SharedSymbols {
  const before = written.get(symbols) ?? { count: 0, bytes: new Uint8Array(0) };
  if (before.count === symbols.length) return before;
  const added = new ByteWriter();
  for (let at = before.count; at < symbols.length; at++) added.string(symbols[at]!);
  const size = before.bytes.length + added.size;
  const fits = size <= before.bytes.buffer.byteLength;
  const memory = fits ? before.bytes.buffer : new SharedArrayBuffer(size + (size >> 2));
  const bytes = new Uint8Array(memory, 0, size);
  if (!fits) bytes.set(before.bytes);
  bytes.set(added.view(), before.bytes.length);
  const now = { count: symbols.length, bytes };
  written.set(symbols, now);
  return now;
}

/** One list for all blocks of a task that came with the same. */
export function symbolsOf(shared: SharedSymbols): readonly string[] {
  const symbols = read.get(shared) ?? decodeSymbols(shared.bytes, shared.count);
  read.set(shared, symbols);
  return symbols;
}

/** The same rows over another list. */
export function withSymbols(
  content: HeldBlock["content"],
  symbols: readonly string[],
): HeldBlock["content"] {
  if ("packed" in content) return { ...content, symbols };
  return content.metadata ? { ...content, metadata: { ...content.metadata, symbols } } : content;
}
