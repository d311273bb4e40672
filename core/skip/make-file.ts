/** Makes the skip file of a chunk, or of blocks in memory. Drawn in FORMAT.md. */
import { crc32c } from "../bytes/crc32c.ts";
import { release } from "../bytes/release.ts";
import { ByteWriter } from "../bytes/writer.ts";
import { readBlock, readSymbols, readTable } from "../chunk/decode.ts";
import type { Block } from "../model/block.ts";
import type { ByteSearch } from "../ports/byte-search.ts";
import type { Codecs } from "../ports/codecs.ts";
import type { Filters } from "./block-filters.ts";
import { digestsOf, encodeDigests } from "./digests.ts";
import { writeFieldTable } from "./field-tables.ts";
import { encodeFields, fieldsOf } from "./fields.ts";
import { encodeOutline, inTimeOrder } from "./outline.ts";
import { writePacked } from "./packed.ts";
import { HEAD_SIZE, MAGIC } from "./skip-file.ts";
import { encodeSlots, slotsOf } from "./slots.ts";
import { filterOf } from "./text-filter.ts";
import { valueFilterOf } from "./value-filter.ts";
import { encodeWords } from "./words.ts";

export interface SkipTools {
  readonly codecs: Codecs;
  readonly search: ByteSearch;
}

/** The skip file of a chunk; undefined for one that has none. `filters` need not be made again. Throws Corrupt when a block is damaged. */
export async function makeSkipFile(
  chunk: Uint8Array,
  tools: SkipTools,
  filters: Filters = [],
): Promise<Uint8Array | undefined> {
  const { codecs } = tools;
  const table = readTable(chunk);
  const symbols = await readSymbols(chunk, table, codecs);
  const blocks: Block[] = [];
  for (const meta of table.blocks)
    blocks.push(await readBlock(chunk, table, meta, symbols, codecs));
  const bytes = await skipFileOf(blocks, tools, { filters, hasDigests: true });
  for (const { text } of blocks) if (text.buffer !== chunk.buffer) release(text);
  return bytes;
}

export interface SkipFileOptions {
  readonly filters?: Filters | undefined;
  /** Only those of stored chunks are compared. */
  readonly hasDigests?: boolean;
}

/** The same of blocks that are decoded. Those that touch must have no entry in common. */
export async function skipFileOf(
  blocks: readonly Block[],
  { codecs, search }: SkipTools,
  { filters = [], hasDigests = false }: SkipFileOptions,
): Promise<Uint8Array | undefined> {
  const all = inTimeOrder(blocks);
  const outline = encodeOutline(all);
  if (outline === undefined) return undefined;
  const fields = fieldsOf(all, search);
  const out = new ByteWriter(blocks.reduce((sum, { text }) => sum + text.length, 0) >> 3);
  out.u32(MAGIC);
  out.u32(0);
  out.uvarint(outline.rows);
  out.uvarint(outline.missing.length);
  for (const name of outline.missing) out.string(name);
  await writePacked(out, outline.bytes, codecs);
  await writePacked(out, encodeWords(all, search), codecs);
  await writeFieldTable(out, fields && { ...fields, head: encodeFields(fields) }, codecs);
  // Where blocks overlap, rows in time order are of no block.
  const areApart = all.length === blocks.filter(({ rows }) => rows > 0).length;
  out.uvarint(blocks.length);
  for (const [index, block] of blocks.entries()) {
    const filter = filters[index] ?? filterOf(block);
    out.uvarint(areApart ? block.rows : 0);
    out.uvarint(filter.length);
    out.raw(filter);
  }
  const digests = hasDigests ? outline.times && digestsOf(all, outline.times) : undefined;
  await writePacked(out, digests && encodeDigests(digests), codecs);
  const slots = slotsOf(all);
  await writeFieldTable(out, slots && { ...slots, head: encodeSlots(slots) }, codecs);
  const values = valueFilterOf(all, outline.missing);
  if (values.length > 0) {
    out.uvarint(values.length);
    out.raw(values);
  }
  out.patch32(4, crc32c(out.view(), HEAD_SIZE));
  return out.take();
}
