/**
 * The types and defaults of tenant overrides. They are separate from the parser, which is loaded
 * only when there is a file.
 */
import type { Layer } from "./value.ts";

export interface Overrides {
  /** Each tenant's overrides of `limits_config`, by full key path. */
  readonly limits: ReadonlyMap<string, Layer>;
  readonly warnings: readonly string[];
}

export const NO_OVERRIDES: Overrides = { limits: new Map(), warnings: [] };
