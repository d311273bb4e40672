/** Makes a stream's next chunk, in the format of the schema period that its lines fall in. */

import { getChunkFormat, periodAt, type Schema } from "../../model/schema.ts";
import { nsToMs } from "../../model/time.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import type { Meter } from "../../ports/meter.ts";
import { ChunkBuilder, type ChunkOptions } from "../../storage/chunk/builder.ts";
import type { WrittenFormat } from "../../storage/chunk/layout.ts";
import type { IngesterSettings } from "./settings.ts";

/** Creates an empty chunk, given the timestamp of its first line. */
export type ChunkFactory = (time: bigint) => ChunkBuilder;

interface ChunkFactoryDeps {
  readonly settings: IngesterSettings;
  readonly schema: Schema;
  readonly codecs: Codecs;
  readonly meter: Meter;
}

export function createChunkFactory({
  settings,
  schema,
  codecs,
  meter,
}: ChunkFactoryDeps): ChunkFactory {
  // All chunks of a format share one options object.
  const optionsByFormat = new Map<WrittenFormat, ChunkOptions>();
  return (time) => {
    meter.count("loki_ingester_chunks_created_total", 1);
    const format = getChunkFormat(periodAt(schema, nsToMs(time)));
    const options = optionsByFormat.get(format) ?? {
      format,
      encoding: ENCODINGS[settings.chunkEncoding],
      blockSize: settings.chunkBlockSize,
      targetSize: settings.chunkTargetSize,
      codecs,
    };
    optionsByFormat.set(format, options);
    return new ChunkBuilder(options);
  };
}
