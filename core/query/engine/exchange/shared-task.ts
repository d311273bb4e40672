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
  if (task.kind === "text" || task.kind === "index") return task;
  const streams = task.streams.map((stream) => ({
    ...stream,
    spans: stream.spans.map(toSharedSpan),
  }));
  return { ...task, streams };
}

/** Returns the buffers that nothing but the task uses, so that they can be moved without a copy. */
export function listOwnBuffers(task: QueryTask): ArrayBuffer[] {
  if (task.kind === "text") return [task.text.buffer as ArrayBuffer];
  // Consecutive tasks of the other kinds may share a span's data.
  if (task.kind !== "extract" && task.kind !== "filter") return [];
  const buffers = new Set<ArrayBuffer>();
  for (const { data } of task.streams.flatMap(({ spans }) => spans))
    for (const { content } of data.kind === "held" ? data.blocks : [])
      if ("encoded" in content) buffers.add(content.encoded.buffer as ArrayBuffer);
  return [...buffers];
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
