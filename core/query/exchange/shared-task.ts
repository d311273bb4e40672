/**
 * A task as it goes to another thread. A message takes along the whole buffer of each view in it, and that of a head is as large
 * as a block from its first row on. So the bytes that count go into memory that threads share.
 */
import { shared } from "../../bytes/copy.ts";
import { sharedSymbols, withSymbols } from "../../chunk/shared-symbols.ts";
import type { HeldBlock } from "../../ports/log-source.ts";
import type { QueryTask, TaskSpan } from "./tasks.ts";

/** A smaller buffer is copied sooner than shared memory is made. */
const SHARED_MIN = 32 << 10;
const SYMBOLS_MIN = 256;

export function sharedTask(task: QueryTask): QueryTask {
  if (task.kind !== "metric" && task.kind !== "filter") return task;
  const streams = task.streams.map((one) => ({ ...one, spans: one.spans.map(sharedSpan) }));
  return { ...task, streams };
}

function sharedSpan(span: TaskSpan): TaskSpan {
  const { data } = span;
  if (data.kind !== "held") return span;
  return { ...span, data: { ...data, blocks: data.blocks.map(sharedBlock) } };
}

function sharedBlock(block: HeldBlock): HeldBlock {
  const { content } = block;
  return withSharedSymbols(
    "packed" in content
      ? { ...block, content: { ...content, packed: sharedIfLarge(content.packed) } }
      : { ...block, content: { ...content, text: sharedIfLarge(content.text) } },
  );
}

function withSharedSymbols(block: HeldBlock): HeldBlock {
  const { content } = block;
  const symbols = ("packed" in content ? content : content.metadata)?.symbols ?? [];
  if (symbols.length < SYMBOLS_MIN) return block;
  return { ...block, content: withSymbols(content, []), symbols: sharedSymbols(symbols) };
}

function sharedIfLarge(bytes: Uint8Array): Uint8Array {
  return bytes.buffer.byteLength < SHARED_MIN ? bytes : shared(bytes);
}
