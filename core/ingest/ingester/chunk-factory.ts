/** Makes a stream's next chunk, in the format of the schema period that its lines fall in. */

import { getChunkFormat, periodAt, type Schema } from "../../model/schema.ts";
import { nsToMs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import type { Meter } from "../../ports/meter.ts";
import type { ChunkOptions } from "../../storage/chunk/builder.ts";
import { UnflushedChunk } from "../../storage/chunk/unflushed-chunk.ts";
import type { IngesterSettings } from "./settings.ts";

/** Creates an empty chunk, given the timestamp of its first line. */
export type ChunkFactory = (time: bigint) => UnflushedChunk;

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
  meter,
}: ChunkFactoryDeps): ChunkFactory {
  // Similar chunks share one options object.
  const sharedOptions = new Map<number, ChunkOptions>();
  return (time) => {
    meter.count("loki_ingester_chunks_created_total", 1);
    const format = getChunkFormat(periodAt(schema, nsToMs(time)));
    const options = sharedOptions.get(format) ?? {
      format,
      encoding: ENCODINGS[settings.chunkEncoding],
      blockSize: settings.chunkBlockSize,
      targetSize: settings.chunkTargetSize,
      codecs,
    };
    sharedOptions.set(format, options);
    return new UnflushedChunk(options);
  };
}
