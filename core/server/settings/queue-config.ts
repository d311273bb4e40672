/** How frontends and queriers of this configuration find each other. */
import type { Config } from "../../config/config.ts";

export type QueueConfig =
  /** Schedulers at these names, or those of the scheduler's ring. */
  | { readonly kind: "scheduler"; readonly addresses: string | "ring" }
  /** Queriers come to the frontend itself; "" where they do not know of one. */
  | { readonly kind: "frontend"; readonly addresses: string }
  /** A querier's HTTP API. */
  | { readonly kind: "http"; readonly url: string };

export function frontendQueue(config: Config): QueueConfig {
  const url = config.text("frontend.downstream_url");
  if (url !== "") return { kind: "http", url };
  return queueAt(config, config.text("frontend.scheduler_address"));
}

export function querierQueue(config: Config): QueueConfig {
  return queueAt(config, config.text("frontend_worker.scheduler_address"));
}

function queueAt(config: Config, scheduler: string): QueueConfig {
  if (usesSchedulerRing(config)) return { kind: "scheduler", addresses: "ring" };
  if (scheduler !== "") return { kind: "scheduler", addresses: scheduler };
  return { kind: "frontend", addresses: config.text("frontend_worker.frontend_address") };
}

/** Where nobody is named, all look into the ring. */
export function usesSchedulerRing(config: Config): boolean {
  if (config.bool("query_scheduler.use_scheduler_ring")) return true;
  return ADDRESSES.every((path) => config.text(path) === "");
}

const ADDRESSES = [
  "frontend.downstream_url",
  "frontend.scheduler_address",
  "frontend_worker.scheduler_address",
  "frontend_worker.frontend_address",
];
