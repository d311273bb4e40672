/**
 * The types and helpers for declaring settings. Each setting is declared once, in a key definition:
 * its name, type, default and flag, and either its description or the reason why it is ignored.
 * Parsing, warnings, printing and the reference all use these definitions.
 */

/** How a key's text is parsed (see scalars.ts). */
export type ScalarType =
  | "string"
  | "secret" // Printed as asterisks.
  | "url" // Printed without its password.
  | "bool"
  | "int"
  | "float"
  | "duration" // A Go duration such as 1h30m, or a number of nanoseconds.
  | "span" // A Prometheus duration such as 1d12h.
  | "size" // A byte size such as 3MB; units are powers of 1024.
  | "window" // A gRPC window size such as 63KiB1023B.
  | "day" // A date such as 2023-10-31.
  | "strings"
  | "free"; // Any YAML, which lokits passes on or ignores.

/** The type of a setting: a scalar, a list of blocks, or a map from user-chosen names to blocks. */
export type KeyType =
  | ScalarType
  | { readonly list: readonly KeyDefinition[] }
  | { readonly map: readonly KeyDefinition[] };

/** A setting's documentation and its compatibility with Loki's releases. */
export interface KeyMetadata {
  /** What the setting does, for the reference and `serve -help`. Required unless it is ignored. */
  readonly description?: string;
  readonly addedInLoki3?: true;
  /** Removed in Loki 3.x, but still accepted here. */
  readonly removedInLoki3?: true;
  /** A list that may also be written as one comma-separated string. */
  readonly acceptsCommas?: true;
  /** Loki accepts the key without documenting it. */
  readonly undocumented?: true;
  /**
   * For a key that is in neither Loki 2.9 nor 3.7, the releases that had it, such as `2.0 to 2.2`.
   */
  readonly onlyInReleases?: string;
  /** The default in Loki 3.7.6, if it differs. */
  readonly loki3Default?: string;
  /** Why the key has no effect. Setting it causes a warning. */
  readonly ignored?: string;
  /** What to use instead. The key still works, but setting it causes a warning. */
  readonly deprecated?: string;
  /** Loki does not have this key. */
  readonly lokitsOnly?: true;
}

/** A default as a user would write it, or undefined if the setting has none. */
export type DefaultText = string | readonly string[] | undefined;

/** The definition of one setting. `flag` is "" if it has no flag. */
export type KeyDefinition = readonly [
  key: string,
  type: KeyType,
  defaultValue: DefaultText,
  flag: string,
  metadata?: KeyMetadata,
];

interface SettingOptions extends KeyMetadata {
  /** If omitted, that of EMPTY_DEFAULTS applies. Settings of other types then have none. */
  readonly default?: DefaultText;
  /** The name of the command-line flag, if the setting has one. */
  readonly flag?: string;
}

/** Texts and lists are empty and switches are off, unless a setting declares otherwise. */
const EMPTY_DEFAULTS = new Map<KeyType, DefaultText>([
  ["string", ""],
  ["secret", ""],
  ["strings", []],
  ["bool", "false"],
]);

/** Declares a setting. */
export function setting(key: string, type: KeyType, options: SettingOptions = {}): KeyDefinition {
  const { default: defaultValue = EMPTY_DEFAULTS.get(type), flag = "", ...metadata } = options;
  return [key, type, defaultValue, flag, metadata];
}

/**
 * Returns a function that declares settings whose flag follows from their key. With the prefix
 * `compactor.`, the key `working_directory` gets the flag `-compactor.working-directory`.
 */
export function withFlagPrefix(prefix: string): typeof setting {
  return (key, type, options) =>
    setting(key, type, { flag: prefix + key.replaceAll("_", "-"), ...options });
}

/**
 * Adds metadata to every key of a block, including those of its lists. What a key declares itself
 * takes precedence.
 */
export function markAll(
  shared: KeyMetadata,
  definitions: readonly KeyDefinition[],
): readonly KeyDefinition[] {
  return definitions.map(([key, type, defaultValue, flag, metadata]) => {
    const isList = typeof type === "object" && "list" in type;
    const markedType = isList ? { list: markAll(shared, type.list) } : type;
    return [key, markedType, defaultValue, flag, { ...shared, ...metadata }];
  });
}

/** Marks every key of a reusable block as ignored. A key that already has a reason keeps it. */
export function ignoreAll(
  reason: string,
  definitions: readonly KeyDefinition[],
): readonly KeyDefinition[] {
  return markAll({ ignored: reason }, definitions);
}

/** Prefixes the definitions with a block's path. */
export function under(
  path: string,
  definitions: readonly KeyDefinition[],
): readonly KeyDefinition[] {
  return definitions.map(([key, ...rest]) => [`${path}.${key}`, ...rest]);
}

/** Defines a free-form block that lokits accepts and ignores. */
export function ignored(path: string, reason: string, metadata: KeyMetadata = {}): KeyDefinition {
  return [path, "free", undefined, "", { ...metadata, ignored: reason }];
}
