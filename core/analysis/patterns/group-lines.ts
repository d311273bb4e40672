/** Groups a sample of lines by pattern. Lines of any length get one. */
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Cluster } from "./cluster.ts";
import { Drain } from "./drain.ts";
import { Tokens } from "./tokens.ts";

export interface LinePrefix {
  /** The start of the line, which ends at a character boundary. */
  readonly prefix: Uint8Array;
  readonly sizeBytes: number;
}

const MAX_PREFIX_BYTES = 512;
/** A line that was cut goes on anyway, so one wildcard stands for these too. */
const FINAL_WILDCARDS = /(<_>[^\w<]*)+$/;

/** Returns the lines of each pattern. Lines of different levels are clustered separately. */
export async function groupByPattern<Line extends LinePrefix>(
  lines: readonly Line[],
  pacer: Pick<Pacer, "step">,
): Promise<Map<string, Line[]>> {
  const drains = new Map<string | undefined, Drain>();
  const clusters = new Map<Cluster, Line[]>();
  const tokens = new Tokens();
  for (const [index, line] of lines.entries()) {
    if (index % 256 === 0) await pacer.step();
    const { prefix } = line;
    tokens.read(prefix, 0, prefix.length);
    if (!drains.has(tokens.level)) drains.set(tokens.level, new Drain({ maxBuckets: 1 }));
    const drain = drains.get(tokens.level)!;
    const { cluster } = drain.add(tokens, prefix, { start: 0, end: prefix.length });
    if (!clusters.has(cluster)) clusters.set(cluster, []);
    clusters.get(cluster)!.push(line);
  }
  const groups = new Map<string, Line[]>();
  for (const [{ pattern }, members] of clusters) {
    const isCut = members.some(({ prefix, sizeBytes }) => prefix.length < sizeBytes);
    const key = isCut ? `${pattern.replace(FINAL_WILDCARDS, "")}<_>` : pattern;
    groups.set(key, groups.get(key)?.concat(members) ?? members);
  }
  return groups;
}

/** The prefix is a copy. */
export function toLinePrefix(bytes: Uint8Array): LinePrefix {
  let end = Math.min(bytes.length, MAX_PREFIX_BYTES);
  // Bytes of the form 10xxxxxx continue a UTF-8 character.
  while (end > 0 && end < bytes.length && bytes[end]! >> 6 === 2) end--;
  const prefix = new Uint8Array(end < bytes.length ? bytes.subarray(0, end) : bytes);
  return { prefix, sizeBytes: bytes.length };
}
