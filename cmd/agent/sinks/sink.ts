/**
 * The interface of sinks, which receive the lines that the log-shipping agent has read. There are
 * four kinds: a disk queue, direct sending, a bucket, and a dry run that discards the lines.
 */
import type { AgentConfig } from "../../../core/agent/config/config.ts";
import type { Position } from "../../../core/agent/positions.ts";
import type { Put } from "../../../core/agent/processor.ts";
import type { Post } from "../../../core/agent/sender.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import { getPositionsLocation, loadPositions } from "../positions-file.ts";

export interface Sink {
  /** The positions saved by the previous run. */
  readonly savedPositions: ReadonlyMap<string, Position>;
  /** Takes batches of lines, with the read positions to save once they are delivered. */
  readonly put: Put;
  /** Whether the backlog is large enough to delay new lines. */
  isBehind?(): boolean;
  /** Called when the agent is asked to stop. No operation blocks for long afterwards. */
  beginShutdown?(): void;
  /** Rejects if some batches could be neither sent nor stored. */
  close(): Promise<void>;
}

export interface SinkDeps {
  readonly config: AgentConfig;
  readonly logger: Logger;
  readonly meter: Meter;
  readonly isOneShot?: boolean;
  /** Replaces the HTTP client. */
  readonly collector?: { readonly post: Post };
  /** Called for the lines that an earlier run left unsent. */
  readonly onProgress?: (lines: number, bytes: number) => void;
}

/** The sink for `-dry-run`, which loads the saved positions but writes nothing. */
export function createDryRunSink({ config: { settings } }: SinkDeps): Sink {
  const isStdin = settings["target_config.stdin"] === true;
  return {
    savedPositions: isStdin ? new Map() : loadPositions(getPositionsLocation(settings)).positions,
    put: async () => true,
    close: async () => {},
  };
}
