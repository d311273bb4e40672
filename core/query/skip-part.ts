/** Makes the skip file of a chunk, or of blocks in memory. */
import type { Block } from "../model/block.ts";
import { makeSkipFile, type SkipTools, skipFileOf } from "../skip/make-file.ts";
import { openSpan } from "../store/open-span.ts";
import type { SkipResult, SkipTask } from "./exchange/tasks.ts";
import { BlockTexts } from "./scan/block-decoder.ts";

export async function doSkipPart(
  { lines, filters }: Pick<SkipTask, "lines" | "filters">,
  tools: SkipTools,
): Promise<SkipResult> {
  if (lines instanceof Uint8Array) return { bytes: await makeSkipFile(lines, tools, filters) };
  const texts = new BlockTexts(tools, []);
  const blocks: Block[] = [];
  for (const handle of await openSpan({ kind: "held", blocks: lines }, texts))
    blocks.push(await handle.read());
  const bytes = await skipFileOf(blocks, tools, { filters });
  for (const block of blocks) texts.release(block);
  return { bytes };
}
