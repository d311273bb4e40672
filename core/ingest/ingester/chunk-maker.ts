/** Makes a stream's next chunk, in the format of the schema period that its lines fall in. */

import { getChunkFormat, periodAt, type Schema } from "../../model/schema.ts";
import { nsToMs } from "../../model/time.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import type { Meter } from "../../ports/meter.ts";
import { ChunkBuilder, type ChunkOptions } from "../../storage/chunk/builder.ts";
import type { WrittenFormat } from "../../storage/chunk/layout.ts";
import type { IngesterSettings } from "./settings.ts";

/** Takes the timestamp of the chunk's first line. */
export type ChunkMaker = (time: bigint) => ChunkBuilder;

interface MakerParts {
  readonly settings: IngesterSettings;
  readonly schema: Schema;
  readonly codecs: Codecs;
  readonly meter: Meter;
}

export function chunkMakerOf({ settings, schema, codecs, meter }: MakerParts): ChunkMaker {
  // The same object for all chunks of a format.
  const known = new Map<WrittenFormat, ChunkOptions>();
  return (time) => {
    meter.count("loki_ingester_chunks_created_total", 1);
    const format = getChunkFormat(periodAt(schema, nsToMs(time)));
    const options = known.get(format) ?? {
      format,
      encoding: ENCODINGS[settings.chunkEncoding],
      blockSize: settings.chunkBlockSize,
      targetSize: settings.chunkTargetSize,
      codecs,
    };
    known.set(format, options);
    return new ChunkBuilder(options);
  };
}
