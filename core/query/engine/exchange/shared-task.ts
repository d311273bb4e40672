/**
 * Prepares a query task for sending to a worker thread. Sending a typed array copies its entire
 * underlying buffer, and a decoded block may be a small part of a response. This module therefore
 * copies just the used bytes to shared memory, which is sent without another copy.
 */
import { toSharedMemory } from "../../../lib/bytes/copy.ts";
import type { InMemoryBlock } from "../../../ports/log-source.ts";
import type { QueryTask, TaskSpan } from "./tasks.ts";

/** Copying a smaller buffer is faster than allocating shared memory. */
const MIN_SHARED_BYTES = 32 << 10;

/** Returns the task with the large buffers of its in-memory blocks copied to shared memory. */
export function toSharedTask(task: QueryTask): QueryTask {
  if (task.kind === "text") return task;
  const streams = task.streams.map((stream) => ({
    ...stream,
    spans: stream.spans.map(toSharedSpan),
  }));
  return { ...task, streams };
}

/** Converts a span of in-memory blocks (kind "held"). Other spans are returned unchanged. */
function toSharedSpan(span: TaskSpan): TaskSpan {
  const { data } = span;
  if (data.kind !== "held") return span;
  return { ...span, data: { ...data, blocks: data.blocks.map(toSharedBlock) } };
}

function toSharedBlock(block: InMemoryBlock): InMemoryBlock {
  const { content } = block;
  // The encoded blocks of a span have a buffer of their own.
  if ("encoded" in content) return block;
  return { ...block, content: { ...content, text: sharedIfLarge(content.text) } };
}

function sharedIfLarge(bytes: Uint8Array): Uint8Array {
  return bytes.buffer.byteLength < MIN_SHARED_BYTES ? bytes : toSharedMemory(bytes);
}
