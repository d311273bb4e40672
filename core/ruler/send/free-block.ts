/** A block of the configuration that has Prometheus' shape, and came as any YAML. */
import { compileRelabel, type RelabelConfig, type RelabelRule } from "../../agent/relabel.ts";
import type { Item, Value } from "../../config/value.ts";
import { parsePromDuration } from "../../golang/duration.ts";
import { BadRequest } from "../../model/errors.ts";
import { msOf } from "../../model/time.ts";

const RELABEL_TEXTS = ["separator", "regex", "target_label", "replacement", "action"];

/** Blocks that say something even when they are empty. Such a one has the value true at its own path. */
const SWITCHES = ["sigv4", "azuread", "managed_identity", "workload_identity", "sdk", "google_iam"];

export class FreeBlock {
  /** For messages. */
  readonly path: string;
  /** By paths such as `basic_auth.username`. */
  readonly values: Item;

  /** What later layers say stands over the earlier ones. */
  constructor(path: string, ...layers: readonly (Value | undefined)[]) {
    this.path = path;
    const given = layers.filter((layer) => layer !== undefined && layer !== "");
    if (!given.every(isBlock)) throw new BadRequest(`${path}: want a block of keys`);
    this.values = Object.fromEntries(given.flatMap((layer) => flat(layer, "")));
  }

  text(key: string): string {
    return String(this.values[key] ?? "");
  }

  /** All below a key, or all there is. */
  texts(key?: string): Record<string, string> {
    const prefix = key === undefined ? "" : `${key}.`;
    const below = Object.entries(this.values).filter(([path]) => path.startsWith(prefix));
    return Object.fromEntries(
      below.map(([path, value]) => [path.slice(prefix.length), String(value)]),
    );
  }

  /** 0 when it is left out. */
  count(key: string): number {
    const value = Number(this.text(key));
    if (Number.isSafeInteger(value) && value >= 0) return value;
    throw new BadRequest(`${this.path}.${key} is ${this.text(key)}, want a whole number`);
  }

  /** 0 when it is left out. */
  ms(key: string): number {
    const value = this.values[key] ?? 0n;
    return this.naming(key, () =>
      msOf(typeof value === "bigint" ? value : parsePromDuration(String(value))),
    );
  }

  relabelling(key: string): RelabelRule[] {
    const rules = this.values[key] ?? [];
    return this.naming(key, () => {
      if (!Array.isArray(rules) || !rules.every(isBlock))
        throw new BadRequest("want a list of rules");
      return rules.map((rule) => compileRelabel(relabelConfig(rule)));
    });
  }

  /** A refusal gets the key before it. */
  naming<T>(key: string, read: () => T): T {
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

function flat(block: Item, prefix: string): [string, Value][] {
  return Object.entries(block).flatMap(([key, value]): [string, Value][] => {
    if (isBlock(value) && key !== "endpoint_params") {
      const inside = flat(value, `${prefix}${key}.`);
      return inside.length === 0 && SWITCHES.includes(key) ? [[prefix + key, true]] : inside;
    }
    // A user such as 123456 is a text.
    return value === "" ? [] : [[prefix + key, typeof value === "number" ? `${value}` : value]];
  });
}

function relabelConfig(rule: Item): RelabelConfig {
  const fields = Object.entries(rule).map(([key, value]) => {
    if (RELABEL_TEXTS.includes(key)) return [key, String(value)];
    if (key === "modulus" && Number.isSafeInteger(value)) return [key, value];
    if (key === "source_labels" && Array.isArray(value)) return [key, value.map(String)];
    throw new BadRequest(
      `field ${key} is none of ${RELABEL_TEXTS.join(", ")}, a number modulus, a list source_labels`,
    );
  });
  return Object.fromEntries(fields);
}
