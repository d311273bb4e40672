/** Determines from the configuration how queries get from a query frontend to the queriers. */
import type { Config } from "../../config/config.ts";

export type QueueConfig =
  /**
   * Frontends and queriers both connect to query schedulers, which are found at these addresses or
   * through the scheduler ring.
   */
  | { readonly kind: "scheduler"; readonly addresses: string | "ring" }
  /** Queriers connect directly to the frontend. The address is "" if none is configured. */
  | { readonly kind: "frontend"; readonly addresses: string }
  /** The frontend forwards queries to a querier's HTTP API. */
  | { readonly kind: "http"; readonly url: string };

export function readFrontendQueueConfig(config: Config): QueueConfig {
  const url = config.text("frontend.downstream_url");
  if (url !== "") return { kind: "http", url };
  return selectQueue(config, config.text("frontend.scheduler_address"));
}

export function readQuerierQueueConfig(config: Config): QueueConfig {
  return selectQueue(config, config.text("frontend_worker.scheduler_address"));
}

function selectQueue(config: Config, scheduler: string): QueueConfig {
  if (usesSchedulerRing(config)) return { kind: "scheduler", addresses: "ring" };
  if (scheduler !== "") return { kind: "scheduler", addresses: scheduler };
  return { kind: "frontend", addresses: config.text("frontend_worker.frontend_address") };
}

/**
 * Whether schedulers are discovered through their ring. They are if that is enabled explicitly, or
 * if no address is configured at all.
 */
export function usesSchedulerRing(config: Config): boolean {
  if (config.bool("query_scheduler.use_scheduler_ring")) return true;
  return ADDRESS_KEYS.every((path) => config.text(path) === "");
}

const ADDRESS_KEYS = [
  "frontend.downstream_url",
  "frontend.scheduler_address",
  "frontend_worker.scheduler_address",
  "frontend_worker.frontend_address",
];
