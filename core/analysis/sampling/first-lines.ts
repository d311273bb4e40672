/** Picks the earliest line of each wording, which a uniform sample would miss if it is rare. */
import type { StreamBlock } from "../../model/block.ts";
import { Tokens } from "../patterns/tokens.ts";

/** Beyond this many lines, only the first of each stream are examined, so quiet ones still count. */
const MAX_EXAMINED_LINES = 50_000;
const MAX_PICKS = 4000;
/** The limit on a stream's picks, and the number of its lines that are always examined. */
const STREAM_QUOTA = 200;
const EXAMINED_BYTES = 512;

/** The predicate also accepts a line that a later call shows not to be the earliest. */
export function createFirstLineFilter(): (input: StreamBlock, row: number) => boolean {
  const tokens = new Tokens();
  const earliest = new Map<number, bigint>();
  const streams = new Map<bigint, { lines: number; picks: number }>();
  const all = { lines: 0, picks: 0 };
  return ({ stream, block: { text, starts, ends, times } }, row) => {
    const own = streams.getOrInsertComputed(stream.fingerprint, () => ({ lines: 0, picks: 0 }));
    if (own.picks >= STREAM_QUOTA || all.picks >= MAX_PICKS) return false;
    if (++own.lines > STREAM_QUOTA && ++all.lines > MAX_EXAMINED_LINES) return false;
    tokens.read(text, starts[row]!, Math.min(ends[row]!, starts[row]! + EXAMINED_BYTES));
    let wording = tokens.shape;
    for (let index = 0; index < tokens.count; index++)
      if (!tokens.masked[index] && !tokens.ignored[index])
        wording = Math.imul(wording, 31) ^ tokens.hashes[index]!;
    const time = times[row]!;
    const known = earliest.get(wording);
    if (known !== undefined && known <= time) return false;
    earliest.set(wording, time);
    own.picks++;
    all.picks++;
    return true;
  };
}
