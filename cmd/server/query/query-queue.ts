/** The way of queries between frontends and queriers: the parts of it that this process has. */

import { hostname } from "node:os";
import { PeerPool } from "../../../core/cluster/rpc/peer-pool.ts";
import type { Config } from "../../../core/config/config.ts";
import type { LimitsProvider } from "../../../core/model/limits.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import type { Journal } from "../../../core/ports/logger.ts";
import type { RpcHandlers } from "../../../core/ports/rpc.ts";
import { withGeneration } from "../../../core/query/frontend/generation.ts";
import type { Fetch } from "../../../core/query/frontend/http-messages.ts";
import { forFrontends } from "../../../core/query/frontend/loki-responses.ts";
import { httpQueriers, type Queriers } from "../../../core/query/frontend/queriers.ts";
import { LocalQueue } from "../../../core/query/scheduler/local-queue.ts";
import { runWorker } from "../../../core/query/scheduler/querier-worker.ts";
import type { QueueLimits } from "../../../core/query/scheduler/request-queue.ts";
import { Scheduler } from "../../../core/query/scheduler/scheduler.ts";
import { SchedulerClient } from "../../../core/query/scheduler/scheduler-client.ts";
import type { Module } from "../../../core/server/lifecycle/module.ts";
import { frontendQueue, querierQueue } from "../../../core/server/settings/queue-config.ts";
import type { Metrics } from "../../../core/server/telemetry/metrics.ts";
import { addressLookup } from "../../platform/names.ts";
import { systemFetch } from "../../platform/network.ts";
import { runtime } from "../../platform/runtime.ts";
import { clusterAuth } from "../auth/cluster-auth.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { grpcDialer } from "../cluster/grpc.ts";
import { firstAddress, joinHost } from "../cluster/member-address.ts";
import type { Deletes } from "../compactor/deletes.ts";

interface Told {
  readonly journal: Journal;
  /** Ends the connections. */
  readonly signal: AbortSignal;
}

/** Connections of one kind; `checkMs` 0 leaves them to gRPC's own pings. */
async function poolOf(config: Config, client: string, signal: AbortSignal, checkMs = 0) {
  const dialer = await grpcDialer(config, client);
  const pool = new PeerPool({ dialer, clock: runtime.clock, checkMs, checkTimeoutMs: 1000 });
  void pool.run(signal);
  return pool;
}

const RING_LOOK_MS = 3000;

function schedulersOf(addresses: string | "ring", { rings }: Cluster, journal: Journal) {
  if (addresses !== "ring") return addressLookup(addresses, journal);
  const ring = rings.ring("query-scheduler");
  // Loki's schedulers work only while they are among the owners of token 0, and its queriers come to no others.
  return async () =>
    ring.instances().length === 0
      ? []
      : ring.replicas(0, "write").instances.map(({ address }) => address);
}

export interface FrontendQueue {
  readonly queriers: Queriers;
  readonly handlers: RpcHandlers;
  /** In the words of `/ready`. */
  readonly unready: () => string | undefined;
}

export async function openFrontendQueue(
  config: Config,
  cluster: Cluster,
  { limits, journal, signal }: Told & { readonly limits: LimitsProvider },
): Promise<FrontendQueue> {
  const queue = frontendQueue(config);
  if (queue.kind === "http") {
    return {
      queriers: httpQueriers(queue.url, (await clusterAuth(config)).headers, systemFetch),
      handlers: {},
      unready: () => undefined,
    };
  }
  if (queue.kind === "frontend") {
    const queriers = new LocalQueue(
      queueLimits(config, "frontend.max_outstanding_per_tenant", limits),
    );
    const missing = "number of queriers connected to query-frontend is 0";
    const unready = () => (queriers.isReady ? undefined : notReady(missing));
    return { queriers, handlers: queriers.handlers(), unready };
  }
  const { clock, random } = runtime;
  const host =
    config.text("frontend.address") ||
    firstAddress(config.list("frontend.instance_interface_names"));
  const port = config.number("frontend.port") || config.number("server.grpc_listen_port");
  const queriers = new SchedulerClient({
    clock,
    random,
    journal,
    ownAddress: joinHost(host, port),
    addresses: schedulersOf(queue.addresses, cluster, journal),
    lookupMs:
      queue.addresses === "ring" ? RING_LOOK_MS : config.ms("frontend.scheduler_dns_lookup_period"),
    concurrency: config.number("frontend.scheduler_worker_concurrency"),
    schedulers: await poolOf(config, "frontend.grpc_client_config", signal),
  });
  void queriers.run(signal);
  const missing = "number of schedulers this worker is connected to is 0";
  const unready = () => (queriers.isReady ? undefined : notReady(missing));
  return { queriers, handlers: queriers.handlers(), unready };
}

function notReady(why: string): string {
  return `Query Frontend not ready: not ready: ${why}`;
}

function queueLimits(config: Config, waiting: string, limits: LimitsProvider): QueueLimits {
  return {
    waitingMax: config.number(waiting),
    queriersOf: (tenants) => {
      // Of several tenants in one query whoever may have the fewest.
      const some = tenants.split("|").map((one) => limits.of(one as Tenant).maxQueriersPerTenant);
      const bounds = some.filter((most) => most > 0);
      return bounds.length === 0 ? 0 : Math.min(...bounds);
    },
  };
}

export async function openScheduler(
  config: Config,
  {
    limits,
    journal,
    meter,
    signal,
  }: Told & { readonly limits: LimitsProvider; readonly meter: Metrics },
): Promise<Scheduler> {
  const scheduler = new Scheduler({
    clock: runtime.clock,
    journal,
    meter,
    limits: queueLimits(
      ...([config, "query_scheduler.max_outstanding_requests_per_tenant", limits] as const),
    ),
    frontends: await poolOf(config, "query_scheduler.grpc_client_config", signal),
  });
  signal.addEventListener("abort", () => scheduler.stop(), { once: true });
  meter.onPrint((into) => scheduler.gauge(into));
  return scheduler;
}

/** Frontends are asked for their health so often while a querier has answers for them. */
const FRONTEND_CHECK_MS = 5000;

/** The querier as a part that takes queries from a queue: those that it has when the process stops are answered first. */
export function workerPart(
  config: Config,
  parts: {
    readonly cluster: () => Cluster;
    readonly server: () => { readonly answerQueued: Fetch };
    readonly deletes: () => Deletes;
    readonly journal: Journal;
  },
): Module {
  let working: Promise<void> | undefined;
  return {
    name: "querier-worker",
    needs: ["server", "querier", "grpc"],
    start: async (signal) => {
      const answer = forFrontends(parts.server().answerQueued);
      const { generation } = parts.deletes();
      const fetch = generation === undefined ? answer : withGeneration(answer, generation);
      const told = { journal: parts.journal, signal, fetch };
      working = (await startWorker(config, parts.cluster(), told))?.done;
    },
    stop: (waitMs) => Promise.race([working, runtime.clock.sleep(waitMs)]),
  };
}

/** Undefined where nobody sends queries. */
async function startWorker(
  config: Config,
  cluster: Cluster,
  { journal, signal, fetch }: Told & { readonly fetch: Fetch },
): Promise<{ readonly done: Promise<void> } | undefined> {
  const queue = querierQueue(config);
  if (queue.kind === "http" || queue.addresses === "") return undefined;
  const { addresses } = queue;
  const ending = new AbortController();
  const client = "frontend_worker.grpc_client_config";
  const { clock, random } = runtime;
  const done = runWorker(
    {
      queue: queue.kind,
      clock,
      random,
      journal,
      fetch,
      addresses:
        queue.kind === "scheduler"
          ? schedulersOf(addresses, cluster, journal)
          : addressLookup(addresses, journal),
      lookupMs: config.ms("frontend_worker.dns_lookup_duration"),
      concurrency: config.number("querier.max_concurrent"),
      id: config.text("frontend_worker.id") || hostname(),
      queues: await poolOf(config, client, ending.signal),
      frontends: await poolOf(config, client, ending.signal, FRONTEND_CHECK_MS),
      sendBytesMax: config.number(`${client}.max_send_msg_size`),
    },
    signal,
  );
  return { done: done.finally(() => ending.abort()) };
}
