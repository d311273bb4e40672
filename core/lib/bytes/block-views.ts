/**
 * Caches typed views of the block that was used last. The streams of a push share one block and have
 * a row or two each, and creating a view takes longer than copying a row.
 */
import { type Block, EMPTY_BLOCK } from "../../model/block.ts";
import { toDataView } from "./copy.ts";
import { toLanes } from "./timestamp-lanes.ts";

let cached = {
  times: EMPTY_BLOCK.times,
  bytes: EMPTY_BLOCK.text,
  lanes: toLanes(EMPTY_BLOCK.times),
  text: toDataView(EMPTY_BLOCK.text),
};

/** Returns the timestamps as 32-bit halves, and the text. */
export function getViews({ times, text }: Block): { lanes: Uint32Array; text: DataView } {
  if (times !== cached.times || text !== cached.bytes) {
    const view = text === cached.bytes ? cached.text : toDataView(text);
    cached = { times, bytes: text, lanes: toLanes(times), text: view };
  }
  return cached;
}
