/**
 * Typed access to settings by dotted path, such as `server.http_listen_port`. A layer holds the
 * values from one source, such as the flags or the file. The first layer that sets a key wins;
 * otherwise the key's default applies.
 */
import { assert, Bug } from "../model/errors.ts";
import { KEYS, keysBelow } from "./keys.ts";
import { type Item, type Layer, sameValue, type Value } from "./value.ts";

const NS_PER_MS = 1e6;

export class Config {
  readonly #layers: readonly Layer[];
  /** Whether the built-in configuration supplies the defaults, unlike with a file in Loki's form. */
  readonly isDefaultServer: boolean;
  /** Whether such a server has no setting that says where its rules are. */
  readonly hasDefaultRuleStorage: boolean;
  /** Whether such a server has found that another program wrote its bucket. */
  readonly hasForeignBucket: boolean;

  constructor(
    layers: readonly Layer[],
    { isDefaultServer = false, hasDefaultRuleStorage = false, hasForeignBucket = false } = {},
  ) {
    this.isDefaultServer = isDefaultServer;
    this.hasDefaultRuleStorage = hasDefaultRuleStorage;
    this.hasForeignBucket = hasForeignBucket;
    this.#layers = layers;
  }

  /** Returns undefined for an unset key without a default. */
  value(path: string): Value | undefined {
    const key = KEYS.get(path);
    if (key === undefined) throw new Bug(`the configuration has no key ${path}`);
    for (const layer of this.#layers) {
      const value = layer.get(path);
      if (value !== undefined) return value;
    }
    return key.defaultValue;
  }

  /** Returns "" for an unset key without a default. */
  text(path: string): string {
    const value = this.value(path) ?? "";
    assert(typeof value === "string", `${path} is ${value}, not a string`);
    return value;
  }

  bool(path: string): boolean {
    const value = this.value(path) ?? false;
    assert(typeof value === "boolean", `${path} is ${value}, not true or false`);
    return value;
  }

  number(path: string): number {
    const value = this.value(path) ?? 0;
    assert(typeof value === "number", `${path} is ${value}, not a number`);
    return value;
  }

  bytes(path: string): number {
    return this.number(path);
  }

  /** A duration in milliseconds. */
  ms(path: string): number {
    const value = this.value(path) ?? 0n;
    assert(typeof value === "bigint", `${path} is ${value}, not a duration`);
    return Number(value) / NS_PER_MS;
  }

  list(path: string): readonly string[] {
    return this.#array(path) as readonly string[];
  }

  /** Blocks of a list, such as those of `schema_config.configs`. */
  items(path: string): readonly Item[] {
    return this.#array(path) as readonly Item[];
  }

  #array(path: string): readonly Value[] {
    const value = this.value(path) ?? [];
    assert(Array.isArray(value), `${path} is not a list`);
    return value;
  }

  isDefault(path: string): boolean {
    const value = this.value(path);
    const defaultValue = KEYS.get(path)?.defaultValue;
    // An empty string counts as unset.
    return sameValue(value, defaultValue) || (defaultValue === undefined && value === "");
  }

  /** Whether every key at or below a path has its default. */
  isDefaultBelow(path: string): boolean {
    return keysBelow(path).every((key) => this.isDefault(key.path));
  }
}
