/**
 * Reads a Prometheus-style configuration block, such as a remote write client. The configuration
 * loader passes these blocks on as plain YAML values, so their types are checked here.
 */

import type { Item, Value } from "../../config/value.ts";
import { parsePromDuration } from "../../lib/go/duration.ts";
import { compileRelabel, type RelabelConfig, type RelabelRule } from "../../lib/labels/relabel.ts";
import { BadRequest } from "../../model/errors.ts";
import { nsToMs } from "../../model/time.ts";

const RELABEL_STRING_KEYS = ["separator", "regex", "target_label", "replacement", "action"];

/** These blocks take effect even when empty, and are then flattened to `true` at their own path. */
const ENABLED_WHEN_EMPTY = [
  "sigv4",
  "azuread",
  "managed_identity",
  "workload_identity",
  "sdk",
  "google_iam",
];

export class UntypedBlock {
  /** The block's path, for error messages. */
  readonly path: string;
  /** The flattened values, keyed by dotted paths such as `basic_auth.username`. */
  readonly values: Item;

  /** Later layers override earlier ones. */
  constructor(path: string, ...layers: readonly (Value | undefined)[]) {
    this.path = path;
    const present = layers.filter((layer) => layer !== undefined && layer !== "");
    if (!present.every(isBlock)) throw new BadRequest(`${path}: expected a mapping`);
    this.values = Object.fromEntries(present.flatMap((layer) => flatten(layer, "")));
  }

  text(key: string): string {
    return String(this.values[key] ?? "");
  }

  /** Returns the values below a key, or all values, as strings. */
  texts(key?: string): Record<string, string> {
    const prefix = key === undefined ? "" : `${key}.`;
    const below = Object.entries(this.values).filter(([path]) => path.startsWith(prefix));
    return Object.fromEntries(
      below.map(([path, value]) => [path.slice(prefix.length), String(value)]),
    );
  }

  /** Returns 0 if the key is not set. */
  getInteger(key: string): number {
    const value = Number(this.text(key));
    if (Number.isSafeInteger(value) && value >= 0) return value;
    throw new BadRequest(`${this.path}.${key} is ${this.text(key)}, want a whole number`);
  }

  /** Returns 0 if the key is not set. */
  getDurationMs(key: string): number {
    const value = this.values[key] ?? 0n;
    return this.withKeyContext(key, () =>
      nsToMs(typeof value === "bigint" ? value : parsePromDuration(String(value))),
    );
  }

  relabelling(key: string): RelabelRule[] {
    const rules = this.values[key] ?? [];
    return this.withKeyContext(key, () => {
      if (!Array.isArray(rules) || !rules.every(isBlock))
        throw new BadRequest("want a list of rules");
      return rules.map((rule) => compileRelabel(relabelConfig(rule)));
    });
  }

  /** Prefixes any BadRequest with the key's path. */
  withKeyContext<T>(key: string, read: () => T): T {
    try {
      return read();
    } catch (cause) {
      if (cause instanceof BadRequest)
        throw new BadRequest(`${this.path}.${key}: ${cause.message}`, { cause });
      throw cause;
    }
  }
}

/** Whether flattened values have anything at or below a path. */
export function hasBlock(values: Item, path: string): boolean {
  return Object.keys(values).some((key) => key === path || key.startsWith(`${path}.`));
}

export function isBlock(value: Value | undefined): value is Item {
  return typeof value === "object" && !Array.isArray(value);
}

function flatten(block: Item, prefix: string): [string, Value][] {
  return Object.entries(block).flatMap(([key, value]): [string, Value][] => {
    // OAuth's `endpoint_params` has arbitrary keys, so it is kept as one value.
    if (isBlock(value) && key !== "endpoint_params") {
      const inside = flatten(value, `${prefix}${key}.`);
      return inside.length === 0 && ENABLED_WHEN_EMPTY.includes(key)
        ? [[prefix + key, true]]
        : inside;
    }
    // A numeric username such as 123456 is still a string.
    return value === "" ? [] : [[prefix + key, typeof value === "number" ? `${value}` : value]];
  });
}

function relabelConfig(rule: Item): RelabelConfig {
  const fields = Object.entries(rule).map(([key, value]) => {
    if (RELABEL_STRING_KEYS.includes(key)) return [key, String(value)];
    if (key === "modulus" && Number.isSafeInteger(value)) return [key, value];
    if (key === "source_labels" && Array.isArray(value)) return [key, value.map(String)];
    throw new BadRequest(
      `field ${key} is not one of ${RELABEL_STRING_KEYS.join(", ")}, a number modulus, a list source_labels`,
    );
  });
  return Object.fromEntries(fields);
}
