/**
 * Gives one name to the units that systemd generates for each login, connection, container or mount.
 * Each would otherwise be a stream. The full name becomes structured metadata.
 */
import type { Entry } from "../../../core/agent/entry.ts";

/** Each pattern matches a generated name, and captures the part that is kept. */
const GENERATED_NAMES = [
  // A connection or core dump has a counter, and then addresses or further numbers.
  /^([^@]+@)\d+-(?:\d+-\d|.*:\d)/,
  /^(run)-(?:u\d+|r[\da-f]{8,}|p\d+-i\d+|\d+)\./,
  /^(session)-c?\d+\.scope$/,
  // A container's ID, or another long hexadecimal number.
  /^(.*?)(?:[-_.]|\\x2d)?[\da-f]{32}/,
  // Users seldom name these types. They may have a shorter ID, a UUID, a long number or a random word.
  /^(?=.*\.(?:scope|slice|mount|device)$)(.*?)(?:[-_.]|\\x2d)?(?:[\da-f]{12}|[\da-f]{8}(?:[-_]|\\x2d)[\da-f]{4}|\d{6}|[\da-z]{25}|(?<=veth)[\da-f]{7})/,
  // The scope of a desktop application ends with its process ID.
  /^(.+)[-.]\d+\.scope$/,
];

export function generalizeUnit(entry: Entry, keepsMetadata: boolean): void {
  const unit = entry.labels.get("unit") ?? "";
  const stem = findGeneralName(unit);
  if (stem === undefined) return;
  const type = unit.slice(unit.lastIndexOf("."));
  entry.labels = entry.labels.with("unit", stem + type);
  if (`${entry.labels.get("service_name")}.service` === unit)
    entry.labels = entry.labels.with("service_name", stem);
  if (keepsMetadata) entry.metadata = [["unit_name", unit]];
}

/** Returns undefined for an ordinary unit. */
export function findGeneralName(unit: string): string | undefined {
  const stems = GENERATED_NAMES.flatMap((pattern) => pattern.exec(unit)?.[1] ?? []);
  if (stems.length === 0) return undefined;
  // Podman names a health check after its container's ID alone.
  return stems.reduce((a, b) => (b.length < a.length ? b : a)) || "container";
}
