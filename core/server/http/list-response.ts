/**
 * Sends JSON responses that consist mostly of one list, such as series or label values. A long list
 * is encoded as the client reads it, and is charged to the memory budget until then.
 */
import type { MemoryHolder } from "../../lib/concurrency/memory-budget.ts";
import { jsonList } from "../../lib/go/json-text.ts";
import { MemoryExhausted } from "../../model/errors.ts";
import { chargeUntilSent, chunkedResponse, JSON_TYPE } from "./responses.ts";
import { warningHeaders } from "./warnings.ts";

interface ListBody {
  /** The JSON before the opening bracket. */
  readonly prefix: string;
  readonly items: readonly string[];
  /** Set if the items are JSON already. Otherwise they are quoted. */
  readonly isEncoded?: boolean;
  /** The JSON after the closing bracket. */
  readonly suffix: string;
  /** Sent in a header. */
  readonly warnings: readonly string[];
}

/** A list is sent in pieces whose items take about this much memory. */
const PIECE_BYTES = 256 << 10;
/** The heap size of an item besides its text: a string header and a list slot. */
const ITEM_OVERHEAD_BYTES = 40;

/** Throws MemoryExhausted if the list is long and other requests hold the memory for it. */
export function jsonListResponse(body: ListBody, request: Request, memory: MemoryHolder): Response {
  const bytes = body.items.reduce((sum, item) => sum + estimateItemBytes(item), 0);
  const isContended = memory.usedBytes > memory.limitBytes / 2;
  if (isContended && bytes > Math.max(PIECE_BYTES, memory.availableBytes))
    throw new MemoryExhausted(bytes);
  const headers = warningHeaders(body.warnings);
  const response = chunkedResponse(encodePieces(body), JSON_TYPE.upperCaseCharset, headers);
  return chargeUntilSent(response, request, memory, bytes);
}

function estimateItemBytes(item: string): number {
  return ITEM_OVERHEAD_BYTES + item.length;
}

function* encodePieces({ prefix, items, isEncoded, suffix }: ListBody): Generator<string> {
  let end = 0;
  do {
    const first = end;
    for (let bytes = 0; end < items.length && bytes < PIECE_BYTES; end++)
      bytes += estimateItemBytes(items[end]!);
    const batch = items.slice(first, end);
    const text = isEncoded ? batch.join(",") : jsonList(batch).slice("[".length, -"]".length);
    const opening = first === 0 ? `${prefix}[` : ",";
    const closing = end === items.length ? `]${suffix}\n` : "";
    yield opening + text + closing;
  } while (end < items.length);
}
