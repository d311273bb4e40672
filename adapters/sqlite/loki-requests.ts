/** Reads the delete requests that Loki wrote, which have no rows in `lokits_parts`. */
import { asc, eq, isNull } from "drizzle-orm";
import type { Tables } from "./driver.ts";
import { parts, requests, shards } from "./tables.ts";

export interface LokiRequestPart {
  readonly request: typeof requests.$inferSelect;
  /** The equivalent `lokits_parts` row. */
  readonly part: typeof parts.$inferSelect;
}

export function readLokiParts(db: Pick<Tables, "select">): LokiRequestPart[] {
  return db
    .select()
    .from(requests)
    .leftJoin(parts, eq(parts.id, requests.id))
    .where(isNull(parts.id))
    .all()
    .flatMap(({ requests: request }) => {
      const { id, startTime, endTime, completedAt } = request;
      const pending = db
        .select()
        .from(shards)
        .where(eq(shards.id, id))
        .orderBy(asc(shards.startTime))
        .all();
      // Loki keeps only a count of the processed shards.
      const first = request.processedShards ?? 0;
      const rows = pending.map((shard, index) => ({
        ...EMPTY,
        id,
        part: first + index,
        startTime: shard.startTime,
        endTime: shard.endTime,
      }));
      if (rows.length === 0 && completedAt !== null) {
        rows.push({ ...EMPTY, id, part: 0, startTime, endTime, processedAt: completedAt });
      }
      return rows.map((part) => ({ request, part }));
    });
}

const EMPTY: Omit<typeof parts.$inferSelect, "id" | "part" | "startTime" | "endTime"> = {
  processedAt: null,
  linesMatched: null,
  linesRemoved: null,
  chunksRemoved: null,
  chunksRewritten: null,
};
