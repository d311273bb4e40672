/**
 * Measures the ingester's memory per small stream, including labels and indexes. It uses the real
 * push path, so it also reveals a label string that keeps its whole request in memory.
 *
 * Usage: bun scripts/bench/stream-memory.ts [streams] [lines]
 */
import { heapStats } from "bun:jsc";
import { Distributor } from "../../core/ingest/distributor/distributor.ts";
import { Ingester } from "../../core/ingest/ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../../core/ingest/ingester/settings.ts";
import { utf8 } from "../../core/lib/bytes/text.ts";
import { portableCodecs } from "../../core/lib/compress/codecs.ts";
import { DEFAULT_LIMITS } from "../../core/model/default-limits.ts";
import { DAY_MS } from "../../core/model/schema.ts";
import { SINGLE_TENANT } from "../../core/model/tenant.ts";
import { NOOP_LOGGER } from "../../core/ports/logger.ts";
import { NOOP_METER } from "../../core/ports/meter.ts";
import { SimClock } from "../../core/sim/clock.ts";

const [streams = 50_000, lines = 1] = process.argv.slice(2).map(Number);
const START = 1_700_000_000_000_000_000n;
const STREAMS_PER_PUSH = 500;
/** Streams pushed before measuring, so that compiled code is not counted. */
const WARM_UP_STREAMS = 10_000;
const GC_RUNS = 5;
const GC_PAUSE_MS = 30;

const bytes = await measureBytesPerStream();
console.log(`${bytes.toFixed(0)} bytes a stream of ${lines} lines, over ${streams} streams`);

/**
 * Returns the allocator's bytes per stream, including memory that garbage collection could not
 * release.
 */
async function measureBytesPerStream(): Promise<number> {
  const clock = new SimClock(START);
  const limits = { forTenant: () => ({ ...DEFAULT_LIMITS, maxGlobalStreamsPerUser: 0 }) };
  const deps = { limits, codecs: portableCodecs, clock, logger: NOOP_LOGGER, meter: NOOP_METER };
  const schema = [
    {
      fromMs: 0,
      schema: "v13" as const,
      store: "tsdb" as const,
      objectStore: "memory",
      indexPrefix: "index_",
      tableMs: DAY_MS,
    },
  ];
  const ingester = new Ingester({ ...deps, schema, settings: DEFAULT_INGESTER });
  const distributor = new Distributor({ ...deps, pusher: ingester, maxDecompressedBytes: 1 << 30 });

  async function push(first: number, end: number): Promise<void> {
    for (let line = 0; line < lines; line++) {
      for (let from = first; from < end; from += STREAMS_PER_PUSH) {
        const batch = Array.from({ length: STREAMS_PER_PUSH }, (_, index) =>
          createStream(from + index, line),
        );
        const bytes = utf8(JSON.stringify({ streams: batch }));
        const type = { contentType: "application/json", contentEncoding: "" };
        await distributor.push(SINGLE_TENANT, { bytes, ...type });
        // Advance the clock to stay within the tenant's rate limit.
        await clock.advance(1000);
      }
    }
  }

  await push(0, WARM_UP_STREAMS);
  const before = await measureAllocated();
  await push(WARM_UP_STREAMS, WARM_UP_STREAMS + streams);
  const bytes = (await measureAllocated()) - before;
  const { streamCount } = ingester.instance(SINGLE_TENANT);
  if (streamCount !== WARM_UP_STREAMS + streams) throw new Error(`${streamCount} streams exist`);
  return bytes / streams;
}

function createStream(number: number, line: number) {
  const stream = { app: "checkout", job: "bad", request_id: `${number.toString(16)}-request` };
  return { stream, values: [[String(START + BigInt(number + line)), `checkout seq=${number}`]] };
}

interface AllocatorStats {
  readonly mimalloc: Readonly<
    Record<"malloc_normal" | "malloc_huge", { readonly current: number }>
  >;
}

/** Waits between collections, because background compilation also affects the count. */
async function measureAllocated(): Promise<number> {
  for (let run = 0; run < GC_RUNS; run++) {
    Bun.gc(true);
    await Bun.sleep(GC_PAUSE_MS);
  }
  const { mimalloc } = heapStats() as unknown as AllocatorStats;
  return mimalloc.malloc_normal.current + mimalloc.malloc_huge.current;
}
