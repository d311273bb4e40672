/**
 * Prepares a task for another thread. Cloning copies the whole buffer behind each view, and a head
 * block's buffer is allocated at full size, so the used bytes are moved to shared memory.
 */
import { toSharedMemory } from "../../../lib/bytes/copy.ts";
import type { InMemoryBlock } from "../../../ports/log-source.ts";
import { shareSymbols, withSymbols } from "../../../storage/chunk/shared-symbols.ts";
import type { QueryTask, TaskSpan } from "./tasks.ts";

/** Copying a smaller buffer is faster than allocating shared memory. */
const SHARED_BYTES_MIN = 32 << 10;
/** A metadata symbol table with fewer entries is cloned instead of shared. */
const SYMBOLS_MIN = 256;

/** Returns the task with the large buffers of its in-memory blocks copied to shared memory. */
export function toSharedTask(task: QueryTask): QueryTask {
  if (task.kind === "text") return task;
  const streams = task.streams.map((stream) => ({
    ...stream,
    spans: stream.spans.map(toSharedSpan),
  }));
  return { ...task, streams };
}

function toSharedSpan(span: TaskSpan): TaskSpan {
  const { data } = span;
  if (data.kind !== "held") return span;
  return { ...span, data: { ...data, blocks: data.blocks.map(toSharedBlock) } };
}

function toSharedBlock(block: InMemoryBlock): InMemoryBlock {
  let { content } = block;
  if ("packed" in content) content = { ...content, packed: sharedIfLarge(content.packed) };
  else content = { ...content, text: sharedIfLarge(content.text) };
  const symbols = ("packed" in content ? content : content.metadata)?.symbols ?? [];
  if (symbols.length < SYMBOLS_MIN) return { ...block, content };
  return { ...block, content: withSymbols(content, []), symbols: shareSymbols(symbols) };
}

function sharedIfLarge(bytes: Uint8Array): Uint8Array {
  return bytes.buffer.byteLength < SHARED_BYTES_MIN ? bytes : toSharedMemory(bytes);
}
