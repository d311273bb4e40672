/** Where batches go: through the queue to servers, to servers at once, into a bucket, or nowhere. */
import type { AgentConfig } from "../../../../core/agent/config/config.ts";
import type { Put } from "../../../../core/agent/intake.ts";
import type { Position } from "../../../../core/agent/positions.ts";
import type { Journal } from "../../../../core/ports/journal.ts";
import type { Meter } from "../../../../core/ports/meter.ts";
import { loadPositions, placeOf } from "./positions-file.ts";

export interface Outlet {
  /** Where sources were read to the time before. */
  readonly saved: ReadonlyMap<string, Position>;
  readonly put: Put;
  /** Whether so much waits that a line which comes now is late. */
  isBehind?(): boolean;
  /** The agent is asked to stop: from now on nobody waits for long. */
  hurry?(): void;
  /** Nothing more comes. Rejects when what came could not be kept. */
  close(): Promise<void>;
}

export interface OutletParts {
  readonly config: AgentConfig;
  readonly journal: Journal;
  readonly meter: Meter;
  readonly isOnce?: boolean;
  /** Told of the lines that an earlier run left to be sent. */
  readonly progress?: (lines: number, bytes: number) => void;
}

/** For `-dry-run`, which begins where the agent would, and writes nothing. */
export function nowhere({ config: { settings } }: OutletParts): Outlet {
  const isInput = settings["target_config.stdin"] === true;
  return {
    saved: isInput ? new Map() : loadPositions(placeOf(settings)).positions,
    put: async () => true,
    close: async () => {},
  };
}
