/**
 * Moves old lines into streams labelled `__time_shard__`, each covering half the maximum chunk age.
 * Ingesters reject lines further than that behind a stream's newest, so this lets old and new lines
 * arrive in any order.
 */
import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import type { PushStream } from "../../model/push.ts";
import { selectRows } from "./validate.ts";

const TIME_SHARD = "__time_shard__";

/** The limit on time shards per pushed stream. Further lines stay in the original stream. */
const SHARDS_MAX = 1024;

/** Rows from `recentMs` on stay in their stream. Times are Unix milliseconds. */
export function shardByTime(
  stream: PushStream,
  { recentMs, lengthMs }: { recentMs: number; lengthMs: number },
): readonly PushStream[] {
  const { labels, rows } = stream;
  const lanes = toLanes(rows.times);
  const byShard = new Map<number, number[]>();
  for (let row = 0; row < rows.rows; row++) {
    // A double resolves current times to about 200 ns, and shard boundaries exactly.
    const ms = ((lanes[2 * row + 1]! | 0) * 4294967296 + lanes[2 * row]!) / 1e6;
    let shard = ms >= recentMs ? RECENT : Math.floor(ms / lengthMs);
    if (byShard.size >= SHARDS_MAX && !byShard.has(shard)) shard = RECENT;
    const shardRows = byShard.get(shard);
    if (shardRows === undefined) byShard.set(shard, [row]);
    else shardRows.push(row);
  }
  // Fast path: nothing is old.
  if (byShard.size === 1 && byShard.has(RECENT)) return [stream];
  return [...byShard].map(([shard, shardRows]) => {
    const chosen = selectRows(rows, shardRows);
    if (shard === RECENT) return { ...stream, rows: chosen };
    const shardLabels = createLabels([...labels, [TIME_SHARD, formatShard(shard, lengthMs)]]);
    return { labels: shardLabels, labelText: printLabels(shardLabels), rows: chosen };
  });
}

/** The key for rows that stay in the original stream. */
const RECENT = Number.POSITIVE_INFINITY;

/** Returns `<start>_<exclusive end>` in Unix seconds. */
function formatShard(shard: number, lengthMs: number): string {
  return `${Math.floor((shard * lengthMs) / 1000)}_${Math.floor(((shard + 1) * lengthMs) / 1000)}`;
}
