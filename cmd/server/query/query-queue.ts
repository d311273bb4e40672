/**
 * Wires the queue that carries queries from frontends to queriers. Depending on the configuration,
 * a frontend queues queries itself, hands them to a query scheduler, or sends them straight to a
 * querier's URL. In the first two cases, a worker in each querier pulls the queries over gRPC. This
 * file builds the frontend's side, the scheduler and the worker.
 */

import { hostname } from "node:os";
import type { Config } from "../../../core/config/config.ts";
import type { MemoryHolder } from "../../../core/lib/concurrency/memory-budget.ts";
import { waitAtMost } from "../../../core/lib/concurrency/timeout.ts";
import type { LimitsProvider } from "../../../core/model/limits.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { RpcHandlers } from "../../../core/ports/rpc.ts";
import { withGeneration } from "../../../core/query/frontend/cache-generation.ts";
import type { Fetch } from "../../../core/query/frontend/http-messages.ts";
import { adaptForLokiFrontends } from "../../../core/query/frontend/loki-responses.ts";
import { httpQueriers, type Queriers } from "../../../core/query/frontend/queriers.ts";
import { LocalQueue } from "../../../core/query/scheduler/local-queue.ts";
import { runWorker } from "../../../core/query/scheduler/querier-worker.ts";
import type { QueueLimits } from "../../../core/query/scheduler/request-queue.ts";
import { Scheduler } from "../../../core/query/scheduler/scheduler.ts";
import { SchedulerClient } from "../../../core/query/scheduler/scheduler-client.ts";
import type { Module } from "../../../core/server/lifecycle/module.ts";
import {
  readFrontendQueueConfig,
  readQuerierQueueConfig,
} from "../../../core/server/settings/queue-config.ts";
import type { Metrics } from "../../../core/server/telemetry/metrics.ts";
import { addressLookup } from "../../platform/address-lookup.ts";
import { systemFetch } from "../../platform/network.ts";
import { runtime } from "../../platform/runtime.ts";
import { getClusterAuth } from "../auth/cluster-auth.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { openPeerPool } from "../cluster/grpc.ts";
import { findInterfaceAddress, formatHostPort } from "../cluster/member-address.ts";
import type { Deletes } from "../compactor/deletes.ts";

interface QueueDeps {
  readonly logger: Logger;
  /** Closes the connections when aborted. */
  readonly signal: AbortSignal;
}

const RING_POLL_MS = 3000;

function discoverSchedulers(addresses: string | "ring", { rings }: Cluster, logger: Logger) {
  if (addresses !== "ring") return addressLookup(addresses, logger);
  const ring = rings.ring("query-scheduler");
  // Use only the schedulers that the ring assigns to token 0. Loki treats those as the active
  // schedulers, and its queriers connect to no others.
  return async () =>
    ring.instances().length === 0
      ? []
      : ring.replicas(0, "write").instances.map(({ address }) => address);
}

export interface FrontendQueue {
  readonly queriers: Queriers;
  readonly handlers: RpcHandlers;
  /** Returns the reason that `/ready` reports, if not ready. */
  readonly getNotReadyReason: () => string | undefined;
}

/**
 * Creates the frontend's side of the queue. Its kind is "http" (straight to a querier's URL),
 * "frontend" (queued in this process) or "scheduler".
 */
export async function openFrontendQueue(
  config: Config,
  cluster: Cluster,
  { limits, logger, signal }: QueueDeps & { readonly limits: LimitsProvider },
): Promise<FrontendQueue> {
  const queue = readFrontendQueueConfig(config);
  if (queue.kind === "http") {
    return {
      queriers: httpQueriers(queue.url, (await getClusterAuth(config)).headers, systemFetch),
      handlers: {},
      getNotReadyReason: () => undefined,
    };
  }
  if (queue.kind === "frontend") {
    const queriers = new LocalQueue(
      readQueueLimits(config, "frontend.max_outstanding_per_tenant", limits),
    );
    const notReadyReason = "number of queriers connected to query-frontend is 0";
    const getNotReadyReason = () => (queriers.isReady ? undefined : formatNotReady(notReadyReason));
    return { queriers, handlers: queriers.handlers(), getNotReadyReason };
  }
  const { clock, random } = runtime;
  const host =
    config.text("frontend.address") ||
    findInterfaceAddress(config.list("frontend.instance_interface_names"));
  const port = config.number("frontend.port") || config.number("server.grpc_listen_port");
  const queriers = new SchedulerClient({
    clock,
    random,
    logger,
    ownAddress: formatHostPort(host, port),
    addresses: discoverSchedulers(queue.addresses, cluster, logger),
    lookupMs:
      queue.addresses === "ring" ? RING_POLL_MS : config.ms("frontend.scheduler_dns_lookup_period"),
    concurrency: config.number("frontend.scheduler_worker_concurrency"),
    schedulers: await openPeerPool(config, "frontend.grpc_client_config", signal),
  });
  void queriers.run(signal);
  const notReadyReason = "number of schedulers this worker is connected to is 0";
  const getNotReadyReason = () => (queriers.isReady ? undefined : formatNotReady(notReadyReason));
  return { queriers, handlers: queriers.handlers(), getNotReadyReason };
}

/** Uses Loki's wording, including the repeated "not ready". */
function formatNotReady(reason: string): string {
  return `Query Frontend not ready: not ready: ${reason}`;
}

function readQueueLimits(config: Config, limitKey: string, limits: LimitsProvider): QueueLimits {
  return {
    maxQueuedRequests: config.number(limitKey),
    getMaxQueriers: (tenants) => {
      // A multi-tenant query gets the lowest limit of its tenants.
      const perTenant = tenants
        .split("|")
        .map((tenant) => limits.forTenant(tenant as Tenant).maxQueriersPerTenant);
      // A limit of 0 means unlimited.
      const bounds = perTenant.filter((limit) => limit > 0);
      return bounds.length === 0 ? 0 : Math.min(...bounds);
    },
  };
}

export async function openScheduler(
  config: Config,
  {
    limits,
    logger,
    meter,
    signal,
  }: QueueDeps & { readonly limits: LimitsProvider; readonly meter: Metrics },
): Promise<Scheduler> {
  const scheduler = new Scheduler({
    clock: runtime.clock,
    logger,
    meter,
    limits: readQueueLimits(config, "query_scheduler.max_outstanding_requests_per_tenant", limits),
    frontends: await openPeerPool(config, "query_scheduler.grpc_client_config", signal),
  });
  signal.addEventListener("abort", () => scheduler.stop(), { once: true });
  meter.onPrint((into) => scheduler.gauge(into));
  return scheduler;
}

/** The interval of a querier's health checks of frontends. */
const FRONTEND_CHECK_MS = 5000;

/** The module that pulls queries from a queue. Running queries finish before it stops. */
export function createWorkerModule(
  config: Config,
  deps: {
    readonly cluster: () => Cluster;
    readonly server: () => { readonly handleQueued: Fetch };
    readonly deletes: () => Deletes;
    readonly memory: MemoryHolder;
    readonly logger: Logger;
  },
): Module {
  let workerDone: Promise<void> | undefined;
  return {
    name: "querier-worker",
    needs: ["server", "querier", "grpc"],
    start: async (signal) => {
      const handler = adaptForLokiFrontends(deps.server().handleQueued);
      const { generation } = deps.deletes();
      const fetch = generation === undefined ? handler : withGeneration(handler, generation);
      const workerDeps = { logger: deps.logger, memory: deps.memory, signal, fetch };
      workerDone = (await startWorker(config, deps.cluster(), workerDeps))?.done;
    },
    stop: (waitMs) => waitAtMost({ clock: runtime.clock, ms: waitMs }, workerDone),
  };
}

/** Returns undefined if no queue is configured. */
async function startWorker(
  config: Config,
  cluster: Cluster,
  {
    logger,
    signal,
    fetch,
    memory,
  }: QueueDeps & { readonly memory: MemoryHolder; readonly fetch: Fetch },
): Promise<{ readonly done: Promise<void> } | undefined> {
  const queue = readQuerierQueueConfig(config);
  if (queue.kind === "http" || queue.addresses === "") return undefined;
  const { addresses } = queue;
  // The connections have their own signal, so that they stay open until the running queries have
  // finished.
  const shutdown = new AbortController();
  const client = "frontend_worker.grpc_client_config";
  const { clock, random } = runtime;
  const done = runWorker(
    {
      queue: queue.kind,
      clock,
      random,
      logger,
      fetch,
      addresses:
        queue.kind === "scheduler"
          ? discoverSchedulers(addresses, cluster, logger)
          : addressLookup(addresses, logger),
      lookupMs: config.ms("frontend_worker.dns_lookup_duration"),
      concurrency: config.number("querier.max_concurrent"),
      id: config.text("frontend_worker.id") || hostname(),
      queues: await openPeerPool(config, client, shutdown.signal, undefined, memory),
      frontends: await openPeerPool(config, client, shutdown.signal, FRONTEND_CHECK_MS, memory),
      maxSendBytes: config.number(`${client}.max_send_msg_size`),
    },
    signal,
  );
  return { done: done.finally(() => shutdown.abort()) };
}
