/**
 * Wires the queue that carries queries from frontends to queriers. Depending on the configuration,
 * a frontend queues queries itself, hands them to a query scheduler, or sends them straight to a
 * querier's URL. In the first two cases, a worker in each querier pulls the queries over gRPC. This
 * file builds the frontend's side, the scheduler and the worker.
 */

import type { Config } from "../../config/config.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import { type GenerationLookup, withGeneration } from "../../query/frontend/cache-generation.ts";
import type { Fetch } from "../../query/frontend/http-messages.ts";
import { adaptForLokiFrontends } from "../../query/frontend/loki-responses.ts";
import { httpQueriers, type Queriers } from "../../query/frontend/queriers.ts";
import { LocalQueue } from "../../query/scheduler/local-queue.ts";
import { runWorker } from "../../query/scheduler/querier-worker.ts";
import type { QueueLimits } from "../../query/scheduler/request-queue.ts";
import { Scheduler } from "../../query/scheduler/scheduler.ts";
import { SchedulerClient } from "../../query/scheduler/scheduler-client.ts";
import { readFrontendQueueConfig, readQuerierQueueConfig } from "../settings/queue-config.ts";
import type { RoleContext } from "./context.ts";
import { createAddressLookup, type NetworkPorts, openPeerPool } from "./network.ts";
import type { Rings } from "./rings.ts";

interface QueuePorts extends NetworkPorts {
  readonly rings: Rings;
  /** Closes the connections when aborted. */
  readonly signal: AbortSignal;
}

const RING_POLL_MS = 3000;

function discoverSchedulers(context: RoleContext, ports: QueuePorts, addresses: string | "ring") {
  if (addresses !== "ring") return createAddressLookup(context, ports, addresses);
  const ring = ports.rings.ring("query-scheduler");
  // Use only the schedulers that the ring assigns to token 0. Loki treats those as the active
  // schedulers, and its queriers connect to no others.
  return async () =>
    ring.instances().length === 0
      ? []
      : ring.replicas(0, "write").instances.map(({ address }) => address);
}

export interface FrontendQueuePorts extends QueuePorts {
  /** Returns the `host:port` at which queriers reach this frontend. */
  readonly getOwnAddress: () => string;
  /** Sends a request to `frontend.downstream_url`. */
  readonly fetch: (url: string, init: RequestInit) => Promise<Response>;
  readonly memberHeaders: () => Record<string, string>;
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
  context: RoleContext,
  ports: FrontendQueuePorts,
): Promise<FrontendQueue> {
  const { config, limits, clock, random, logger } = context;
  const { signal } = ports;
  const queue = readFrontendQueueConfig(config);
  if (queue.kind === "http") {
    return {
      queriers: httpQueriers(queue.url, ports.memberHeaders, ports.fetch),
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
  const queriers = new SchedulerClient({
    clock,
    random,
    logger,
    ownAddress: ports.getOwnAddress(),
    addresses: discoverSchedulers(context, ports, queue.addresses),
    lookupMs:
      queue.addresses === "ring" ? RING_POLL_MS : config.ms("frontend.scheduler_dns_lookup_period"),
    concurrency: config.number("frontend.scheduler_worker_concurrency"),
    schedulers: await openPeerPool(context, ports, "frontend.grpc_client_config", { signal }),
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

/** The query scheduler role, which runs until the signal aborts. */
export async function createSchedulerRole(
  context: RoleContext,
  ports: Omit<QueuePorts, "rings">,
): Promise<Scheduler> {
  const { config, limits, clock, logger, meter } = context;
  const { signal } = ports;
  const scheduler = new Scheduler({
    clock,
    logger,
    meter,
    limits: readQueueLimits(config, "query_scheduler.max_outstanding_requests_per_tenant", limits),
    frontends: await openPeerPool(context, ports, "query_scheduler.grpc_client_config", { signal }),
  });
  signal.addEventListener("abort", () => scheduler.stop(), { once: true });
  return scheduler;
}

/** The interval of a querier's health checks of frontends. */
const FRONTEND_CHECK_MS = 5000;

export interface WorkerPorts extends QueuePorts {
  /** Runs a request on the local querier. */
  readonly handleRequest: Fetch;
  /** Undefined when deletes are off. */
  readonly generation: GenerationLookup | undefined;
  readonly hostname: string;
}

/**
 * Starts pulling queries from the configured queue, if any, until the signal aborts. `done` resolves
 * when the running queries have finished.
 */
export async function startQuerierWorker(
  context: RoleContext,
  ports: WorkerPorts,
): Promise<{ readonly done: Promise<void> } | undefined> {
  const { config, clock, random, logger } = context;
  const queue = readQuerierQueueConfig(config);
  if (queue.kind === "http" || queue.addresses === "") return undefined;
  const { addresses } = queue;
  const handler = adaptForLokiFrontends(ports.handleRequest);
  // The connections have their own signal, so that they stay open until the running queries have
  // finished.
  const shutdown = new AbortController();
  const client = "frontend_worker.grpc_client_config";
  const openPool = (checkIntervalMs: number) =>
    openPeerPool(context, ports, client, { signal: shutdown.signal, checkIntervalMs });
  const done = runWorker(
    {
      queue: queue.kind,
      clock,
      random,
      logger,
      fetch: ports.generation ? withGeneration(handler, ports.generation) : handler,
      addresses:
        queue.kind === "scheduler"
          ? discoverSchedulers(context, ports, addresses)
          : createAddressLookup(context, ports, addresses),
      lookupMs: config.ms("frontend_worker.dns_lookup_duration"),
      concurrency: config.number("querier.max_concurrent"),
      id: config.text("frontend_worker.id") || ports.hostname,
      queues: await openPool(0),
      frontends: await openPool(FRONTEND_CHECK_MS),
      maxSendBytes: config.number(`${client}.max_send_msg_size`),
    },
    ports.signal,
  );
  return { done: done.finally(() => shutdown.abort()) };
}
