/**
 * The types and defaults of tenant overrides. They are separate from the parser, which is loaded
 * only when there is a file.
 */
import type { Layer } from "./value.ts";

export interface Overrides {
  /** Each tenant's overrides of `limits_config`, by full key path. */
  readonly limits: ReadonlyMap<string, Layer>;
  /** Each tenant's push logging options. */
  readonly switches: ReadonlyMap<string, PushSwitches>;
  /** The switches of tenants that have none of their own. */
  readonly defaultSwitches: PushSwitches;
  readonly warnings: readonly string[];
}

export interface PushSwitches {
  readonly logStreamCreation: boolean;
  readonly logPushRequest: boolean;
  readonly logPushRequestStreams: boolean;
  readonly limitedLogPushErrors: boolean;
}

export const SILENT_PUSHES: PushSwitches = {
  logStreamCreation: false,
  logPushRequest: false,
  logPushRequestStreams: false,
  limitedLogPushErrors: true,
};

export const NO_OVERRIDES: Overrides = {
  limits: new Map(),
  switches: new Map(),
  defaultSwitches: SILENT_PUSHES,
  warnings: [],
};
