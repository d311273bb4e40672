/**
 * Builds a test cluster for replication tests: several ingesters that have each flushed some of
 * their lines to a shared bucket, and a querier that reads both the ingesters and the bucket.
 */

import { portableCodecs as codecs } from "../../../lib/compress/codecs.ts";
import { createLabels } from "../../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import type { DeleteRequest } from "../../../model/delete-request.ts";
import type { Limits } from "../../../model/limits.ts";
import { SINGLE_TENANT, type Tenant } from "../../../model/tenant.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { Querier } from "../../../query/engine/querier.ts";
import type { TestEntry } from "../../../query/engine/scan/memory-scanner.ts";
import { SimClock } from "../../../sim/clock.ts";
import type { Random } from "../../../sim/random.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { DeleteFilter } from "../../../storage/deletes/filter.ts";
import { hideDeletedLines } from "../../../storage/deletes/filtered-source.ts";
import { Bucket } from "../../../storage/store/bucket.ts";
import { startInlineBuild } from "../../../storage/store/segments/build.ts";
import { SCHEMA_V13, TestIngesters, type TestOptions } from "../../grpc/testing/ingesters.ts";
import { createCloningWorkers, EPOCH, push, SECOND } from "./storage-layouts.ts";

/** The entries that an ingester receives, in order, and the entry counts after which it flushes. */
export interface Replica {
  readonly entries: readonly TestEntry[];
  readonly flushes?: readonly number[];
}

export interface ReplicaOptions extends TestOptions {
  /** Whether flushed chunks get index segments, which let queries skip blocks. Defaults to true. */
  readonly hasSegments?: boolean;
  readonly deletes?: readonly DeleteRequest[];
  readonly limits?: Partial<Limits>;
  readonly tenants?: readonly Tenant[];
}

/**
 * Generates about a minute of entries in four streams, one of them sparse. Many are on or just
 * after a millisecond boundary.
 */
export function replicaEntries(random: Random, count: number): TestEntry[] {
  // The largest gap is scaled by `count`, so that the time span does not depend on it.
  const gapsNs = [0, 1, 700_000, 1_000_000, (random.int(1, 200) * 1e9) / count];
  let time = EPOCH + 1n;
  return Array.from({ length: count }, (_, index) => {
    // For odd entries this lands one nanosecond after the boundary.
    const nsToNextMs = 1e6 - Number(time % 1_000_000n) + (index % 2);
    time += BigInt(Math.floor(random.pick([...gapsNs, nsToNextMs])));
    return {
      labels: createLabels({ app: "x", pod: index % 50 === 0 ? "slow" : `p${random.int(0, 3)}` }),
      time,
      line: `n=${index} level=${random.pick(["info", "warn", "error"])} said="${"so ".repeat(20)}"`,
      metadata: index % 3 === 0 ? createLabels({ side: `${index % 2}`, zone: "a" }) : [],
    };
  });
}

/**
 * Builds three replicas with missing, reordered and repeated entries. Each entry reaches at least
 * two of them.
 */
export function randomReplicas(all: readonly TestEntry[], random: Random): Replica[] {
  const missOneIn = random.pick([4, 300, 5000, 1e6]);
  // For each entry, this is the replica that misses it. A number above 2 means that all have it.
  const missingFromReplica = all.map(() => random.int(0, missOneIn));
  const outageStart = random.int(0, all.length);
  const outageLength = random.int(0, 400);
  if (random.chance(0.3))
    missingFromReplica.fill(random.int(0, 3), outageStart, outageStart + outageLength);
  return [0, 1, 2].map((replica) => {
    const entries = all.filter((_, index) => missingFromReplica[index] !== replica);
    const late = entries.splice(random.int(0, entries.length), random.pick([0, 0, 40]));
    const repeated = entries.slice(random.int(0, entries.length)).slice(0, random.pick([0, 0, 30]));
    entries.splice(random.int(0, entries.length), 0, ...late, ...repeated);
    const flushes = Array.from({ length: random.int(0, 3) }, () => random.int(1, entries.length));
    return { entries, flushes: flushes.sort((a, b) => a - b) };
  });
}

export async function createReplicaCluster(
  replicas: readonly Replica[],
  options: ReplicaOptions = {},
) {
  const { hasSegments = true, deletes = [], tenants = [SINGLE_TENANT] } = options;
  const tenantLimits = { ...DEFAULT_LIMITS, splitQueriesByIntervalMs: 0, ...options.limits };
  const limits = { forTenant: () => tenantLimits };
  const now = EPOCH + 120n * SECOND;
  const bucket = new Bucket({
    schema: SCHEMA_V13,
    limits,
    codecs,
    clock: new SimClock(now),
    logger: NOOP_LOGGER,
    objects: new MemoryObjectStore(),
    form: "plain",
    indexPrefix: "index/",
    uploader: "a",
    ...(hasSegments && { segments: { startBuild: () => startInlineBuild(codecs) } }),
  });
  const ingesters = new TestIngesters(replicas.length, {
    now,
    sliceBytes: 8000,
    ...options,
    settings: { chunkBlockSize: 12_000, chunkEncoding: "none", ...options.settings },
  });
  for (const [index, { entries, flushes = [] }] of replicas.entries()) {
    const { ingester } = ingesters.members[index]!;
    let first = 0;
    for (const end of [...flushes, entries.length]) {
      // Flush between batches, so that the last batch stays in memory.
      if (first > 0) await ingester.createFlusher(bucket).sweep({ force: true });
      for (const tenant of tenants)
        await push(ingester, entries.slice(first, end), { keepsPushOrder: true, tenant });
      first = end;
    }
  }
  const { clock } = ingesters;
  const filter = deletes.length > 0 ? new DeleteFilter(deletes) : undefined;
  const filters = { getFilter: async () => filter, listProblems: async () => [] };
  const sources = [ingesters.source, bucket.source].map((source) =>
    hideDeletedLines(source, filters),
  );
  const workers = createCloningWorkers(clock);
  const querier = new Querier({ sources, limits, clock, workers, taskBytes: 30_000 });
  return { ingesters, querier, bucket };
}
