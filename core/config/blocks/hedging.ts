/** Declares the settings with which Loki hedges and throttles its requests to an object store. */
import { ignoreAll, type KeyDefinition, markAll, setting } from "../key-definition.ts";

const NO_HEDGING = "requests to the store are retried, not hedged";

export function hedging(flagPrefix: string): readonly KeyDefinition[] {
  return ignoreAll(NO_HEDGING, [
    setting("at", "duration", {
      default: "0s",
      flag: `${flagPrefix}hedge-requests-at`,
    }),
    setting("up_to", "int", {
      default: "2",
      flag: `${flagPrefix}hedge-requests-up-to`,
    }),
    setting("max_per_second", "int", {
      default: "5",
      flag: `${flagPrefix}hedge-max-per-second`,
    }),
  ]);
}

export function congestionControl(flagPrefix: string): readonly KeyDefinition[] {
  return markAll({ ignored: NO_HEDGING, addedInLoki3: true }, [
    setting("enabled", "bool", {
      flag: `${flagPrefix}enabled`,
    }),
    setting("controller.strategy", "string", {
      flag: `${flagPrefix}strategy`,
    }),
    setting("controller.aimd.start", "int", {
      default: "2000",
      flag: `${flagPrefix}strategy.aimd.start`,
    }),
    setting("controller.aimd.upper_bound", "int", {
      default: "10000",
      flag: `${flagPrefix}strategy.aimd.upper-bound`,
    }),
    setting("controller.aimd.backoff_factor", "float", {
      default: "0.5",
      flag: `${flagPrefix}strategy.aimd.backoff-factor`,
    }),
    setting("retry.strategy", "string", {
      flag: `${flagPrefix}retry.strategy`,
    }),
    setting("retry.limit", "int", {
      default: "2",
      flag: `${flagPrefix}retry.strategy.limited.limit`,
    }),
    setting("hedging.config.at", "duration"),
    setting("hedging.config.up_to", "int"),
    setting("hedging.config.max_per_second", "int"),
    setting("hedging.strategy", "string", {
      flag: `${flagPrefix}hedge.strategy`,
    }),
  ]);
}
