/** Makes a stream's next chunk, in the format of the schema period that its lines fall in. */

import { getChunkFormat, periodAt, type Schema } from "../../model/schema.ts";
import { nsToMs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import type { Meter } from "../../ports/meter.ts";
import { ChunkBuilder, type ChunkOptions } from "../../storage/chunk/builder.ts";
import type { IngesterSettings } from "./settings.ts";

/** Creates an empty chunk, given the timestamp of its first line. */
export type ChunkFactory = (time: bigint) => ChunkBuilder;

export interface ChunkFactoryDeps {
  readonly settings: IngesterSettings;
  readonly schema: Schema;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly meter: Meter;
}

export function createChunkFactory({
  settings,
  schema,
  codecs,
  clock,
  meter,
}: ChunkFactoryDeps): ChunkFactory {
  // Similar chunks share one options object.
  const sharedOptions = new Map<string, ChunkOptions>();
  return (time) => {
    meter.count("loki_ingester_chunks_created_total", 1);
    const format = getChunkFormat(periodAt(schema, nsToMs(time)));
    // Older lines are a backfill. Their timestamps do not tell how fast a block fills.
    const cutsEarly = clock.nowMs() - nsToMs(time) < 2 * settings.maxChunkAgeMs;
    const key = `${format} ${cutsEarly}`;
    const options = sharedOptions.get(key) ?? {
      format,
      encoding: ENCODINGS[settings.chunkEncoding],
      blockSize: settings.chunkBlockSize,
      targetSize: settings.chunkTargetSize,
      cutsEarly,
      codecs,
    };
    sharedOptions.set(key, options);
    return new ChunkBuilder(options);
  };
}
