/** What stages are, and what they may know of the world. */
import type { Functions } from "../golang/template/sprig/sprig.ts";
import type { ByteSearch } from "../ports/byte-search.ts";
import type { Clock, Random } from "../ports/clock.ts";
import type { Journal } from "../ports/journal.ts";
import type { Meter } from "../ports/meter.ts";
import type { Entry } from "./entry.ts";
import type { OwnMetrics } from "./own-metrics.ts";
import type { Plain } from "./stage-config.ts";

/** Takes what a stage lets go. */
export type Next = (entry: Entry) => void;

/** A stage that keeps or drops an entry at once, after changing what it will. */
export type Step = (entry: Entry) => boolean;

/** A stage that may hold entries, or make one of several. */
export interface Holding {
  run(entry: Entry, next: Next): void;
  /** Lets go what has been held for long enough. */
  tick?(next: Next): void;
  /** Lets go what is worth it when nothing more will come. */
  end?(next: Next): void;
  /** The entries that are held, whose lines must be read again should this process die. */
  held(): Iterable<Entry>;
}

export type Stage = Step | Holding;

/** Makes the stages within a stage. */
export type MakeStages = (stages: Plain) => Required<Holding>;

/** Where a network's address lies. */
export type GeoLookup = (address: string) => unknown;

export interface StageWorld {
  readonly clock: Clock;
  readonly random: Random;
  readonly search: ByteSearch;
  readonly meter: Meter;
  readonly journal: Journal;
  readonly functions: Functions;
  readonly metrics: OwnMetrics;
  /** Opens a database of places. Throws when there is none. */
  readonly openPlaces: (path: string) => GeoLookup;
  /** Told how long whoever reads must wait before the next line. */
  readonly pause: (ms: number) => void;
}

/** Gives `otherwise` for a line that a step fails on, such as JSON nested past the stack: it must not cost those around it. */
export function guarded(
  step: Step,
  { stage, otherwise }: { stage: string; otherwise: boolean },
  { journal, meter }: StageWorld,
): Step {
  let isTold = false;
  return (entry) => {
    try {
      return step(entry);
    } catch (error) {
      if (!isTold)
        journal.log("warn", "a stage failed on a line and was skipped", {
          stage,
          error: String(error),
        });
      isTold = true;
      meter.count("lokits_agent_stage_failures_total", 1, { stage });
      return otherwise;
    }
  };
}

export function countDropped({ meter }: Pick<StageWorld, "meter">, reason: string): void {
  meter.count("logentry_dropped_lines_total", 1, { reason });
}
