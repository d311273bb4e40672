/**
 * What the roles of one process share. Each role has one factory in this folder, which the server
 * and the simulations call with different ports. No dependency is optional, so that a simulation
 * cannot leave out a feature by omitting an argument.
 */

import type { Config } from "../../config/config.ts";
import type { Role } from "../../config/targets.ts";
import type { IngesterSettings } from "../../ingest/ingester/settings.ts";
import type { MemoryCache } from "../../lib/cache/cache.ts";
import type { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Schema } from "../../model/schema.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { ProcessMemory } from "../../ports/process-memory.ts";
import type { ScratchDisk } from "../../ports/scratch-disk.ts";
import type { TaskWorkers } from "../../query/engine/exchange/tasks.ts";
import type { QueryMemory } from "../../query/engine/runtime/query-memory.ts";
import type { PartialResultRegion } from "../../query/engine/scan/partial-results.ts";
import { createPartialResultRegion } from "../../query/engine/scan/partial-results.ts";
import { createMemoryBudget, createQueryMemory } from "./memory.ts";

export interface RoleSettings {
  readonly config: Config;
  /** Whether the file or a flag sets a key. */
  readonly isSet: (path: string) => boolean;
  readonly roles: readonly Role[];
  /** Identifies this instance in the names of the index files that it uploads. */
  readonly instanceName: string;
  readonly schema: Schema;
  readonly limits: LimitsProvider & { readonly anyTenantShardsStreams: boolean };
  readonly ingesterSettings: IngesterSettings;
  /** The capacity of the memory budget. */
  readonly budgetBytes: number;
}

export interface RolePorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly workers: TaskWorkers;
  readonly processMemory: ProcessMemory;
  readonly cache: MemoryCache;
  readonly scratchDisk: ScratchDisk;
  readonly logger: Logger;
  readonly meter: Meter;
}

export interface RoleContext extends RoleSettings, RolePorts {
  readonly memory: MemoryBudget;
  readonly queryMemory: QueryMemory;
  /** The cache of intermediate results that later queries can reuse. */
  readonly partialResults: PartialResultRegion;
}

export function createRoleContext(settings: RoleSettings, ports: RolePorts): RoleContext {
  const { config, roles, budgetBytes } = settings;
  const memory = createMemoryBudget(config, roles, budgetBytes);
  ports.cache.reserveFrom(memory);
  return {
    ...settings,
    ...ports,
    memory,
    queryMemory: createQueryMemory({ ...ports, config, memory }, "queries"),
    partialResults: createPartialResultRegion(ports.cache),
  };
}
