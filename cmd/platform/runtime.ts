/**
 * The production implementations of the platform services that core code depends on: clock,
 * compression, randomness and worker threads.
 */

import { systemClock } from "../../adapters/runtime/bun/clock.ts";
import { bunCodecs } from "../../adapters/runtime/bun/codecs.ts";
import { systemRandom } from "../../adapters/runtime/bun/random.ts";
import type { Clock, Random } from "../../core/ports/clock.ts";
import type { Codecs } from "../../core/ports/codecs.ts";
import type { TaskWorkers } from "../../core/query/engine/exchange/tasks.ts";
import { queryWorkers } from "./workers.ts";

export interface Runtime {
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly random: Random;
  readonly workers: TaskWorkers;
}

const taskDeps = { clock: systemClock, codecs: bunCodecs };

export const runtime: Runtime = {
  ...taskDeps,
  random: systemRandom,
  workers: queryWorkers(taskDeps),
};
