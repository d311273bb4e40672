/** Assembles the ingester's Loki-compatible gRPC services. */

import { handleBidiStream, handleServerStream, handleUnary } from "../../../cluster/rpc/call.ts";
import { getCallTenant, LOKITS_QUERIER_KEY, MERGING } from "../../../cluster/rpc/call-metadata.ts";
import {
  FORWARD_PATH,
  INGESTER_TENANTS,
  QUERIER,
  SNAPSHOT,
  STREAM_DATA,
} from "../../../cluster/rpc/methods.ts";
import type { Ingester } from "../../../ingest/ingester/ingester.ts";
import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import { parseLabels } from "../../../lib/labels/parse-labels.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type { RpcHandlers } from "../../../ports/rpc.ts";
import type { StreamRateSource } from "../../../ports/stream-rates.ts";
import { serveLogQuery, serveSampleQuery, serveTail } from "./loki-queries.ts";
import { serveIngesterMetadata } from "./metadata.ts";
import { servePusher } from "./pusher.ts";
import { serveRows } from "./rows.ts";
import type { IngesterQueryDeps } from "./scope.ts";
import { type SnapshotOptions, serveSnapshot } from "./snapshot.ts";
import { SnapshotAdmission } from "./snapshot-admission.ts";

/**
 * Returns all gRPC handlers of an ingester. `snapshots` enables the lokits-only call through which
 * queriers run their scans on the ingester (see snapshot.ts).
 */
export function serveIngester(
  ingester: Ingester,
  deps: IngesterQueryDeps,
  snapshots?: SnapshotOptions,
): RpcHandlers {
  const admission = new SnapshotAdmission(ingester.budget.holder("queries"), deps.clock);
  const { tailers } = ingester;
  const subscribe = tailers.follow.bind(tailers);
  async function* withMemory<T>(serve: (memory: MemoryReservation) => AsyncIterable<T>) {
    const memory = ingester.budget.holder("queries").createReservation();
    try {
      yield* serve(memory);
    } finally {
      memory.close();
    }
  }
  const pushing = {
    memory: ingester.budget.holder("pushes"),
    // The streams serve as the cache of labels, which then takes no memory of its own.
    resolveLabels: (tenant: Tenant, text: string) =>
      ingester.find(tenant)?.find(text) ?? parseStreamLabels(text),
    // A client may call the only ingester directly. Replicas must store what they were sent, since
    // another replica may be a Loki, or a release that moves no lines.
    keepsEqualLines: (tenant: Tenant) =>
      !ingester.deps.settings.isReplicated && deps.limits.forTenant(tenant).unorderedWrites,
  };
  return {
    ...servePusher(ingester, pushing),
    ...servePusher(ingester, { ...pushing, path: FORWARD_PATH }),
    ...handleServerStream(QUERIER.query, (request, call) => {
      const querierSortsRows = call.metadata[LOKITS_QUERIER_KEY] === MERGING;
      return querierSortsRows
        ? serveRows(request, call, { ...deps, release: snapshots?.release })
        : withMemory((memory) => serveLogQuery(request, call, { ...deps, memory }));
    }),
    ...handleServerStream(QUERIER.samples, (request, call) =>
      withMemory((memory) => serveSampleQuery(request, call, { ...deps, memory })),
    ),
    ...(snapshots &&
      handleBidiStream(SNAPSHOT, (requests, call) =>
        serveSnapshot(requests, call, { ...deps, ...snapshots, ingester, admission }),
      )),
    ...handleServerStream(QUERIER.tail, (request, call) =>
      serveTail(request, call, deps, subscribe),
    ),
    ...handleUnary(QUERIER.tailersCount, async (_, call) => ({
      count: tailers.count(getCallTenant(call)),
    })),
    ...handleUnary(INGESTER_TENANTS, async () => ({ values: ingester.tenants() })),
    ...serveIngesterMetadata(ingester, deps),
    ...handleUnary(STREAM_DATA.rates, async () => ({
      streamRates: await listShardRates(ingester.rates),
    })),
  };
}

function parseStreamLabels(text: string) {
  const labels = parseLabels(text);
  const canonical = printLabels(labels);
  // The values are slices of the text, which an equal copy would keep in memory twice.
  return { labels, labelText: canonical === text ? text : canonical };
}

/**
 * Reports ingestion rates in Loki's format. A busy stream is split into shards, and distributors
 * count those by their distinct hashes. Each stream's byte rate is therefore divided evenly over
 * one entry per shard, with synthetic hashes.
 */
async function listShardRates(source: StreamRateSource) {
  const rates = await source.streamRates();
  return rates.flatMap(({ tenant, stream, shards, bytesPerSecond, pushesPerSecond }) =>
    Array.from({ length: shards }, (_, shard) => ({
      streamHash: BigInt.asUintN(64, stream + BigInt(shard)),
      streamHashNoShard: stream,
      rate: Math.round(bytesPerSecond / shards),
      pushes: Math.ceil(pushesPerSecond),
      tenant,
    })),
  );
}
