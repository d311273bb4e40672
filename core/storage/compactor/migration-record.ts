/**
 * Records in the target how far the migration of a whole store has come. A repeated run continues from
 * there, and the source's server learns from it whether the target has all its logs.
 */
import { sha256 } from "../../lib/bytes/digest.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { decodeVersionedJson, encodeVersionedJson } from "../../lib/bytes/versioned-json.ts";
import type { CallOptions, ObjectStore } from "../../ports/object-store.ts";
import { DELETES_PREFIX } from "../deletes/request-objects.ts";
import { IDENTITY_PREFIX } from "../store/identity.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { MIGRATED_PREFIX } from "./keys.ts";
import type { MigrateState } from "./migrate.ts";

export interface MigrationRecord {
  /**
   * Set if the target had no logs, so that it takes over the source's delete requests. It lists the
   * parts that were processed before the first line was copied.
   */
  readonly processedDeletes?: readonly string[] | undefined;
  /** The options that affect the copy. The state belongs to them. */
  readonly job: string;
  readonly state?: MigrateState | undefined;
  /** The version of the source that the last run has copied, if that run succeeded. */
  readonly copiedVersion?: string | undefined;
}

export interface MigrationSource {
  /** The key of its record in a target. */
  readonly key: string;
  /** Changes with the index and the delete requests. */
  readonly version: string;
}

/** `name` identifies a store that has no ID. */
export async function describeSource(
  objects: ObjectStore,
  { name, indexPrefix }: { readonly name: string; readonly indexPrefix: string },
): Promise<MigrationSource> {
  const hash = (keys: readonly string[]) => sha256(utf8(keys.join("\n"))).toHex();
  const [id = name] = await listKeys(objects, IDENTITY_PREFIX);
  const keys = [await listKeys(objects, indexPrefix), await listKeys(objects, DELETES_PREFIX)];
  return { key: `${MIGRATED_PREFIX}${hash([id])}.json`, version: hash(keys.flat()) };
}

/** Throws Corrupt. */
export async function readMigrationRecord(
  target: ObjectStore,
  { key }: MigrationSource,
  options?: CallOptions,
): Promise<MigrationRecord | undefined> {
  const bytes = await target.get(key, options);
  return bytes && (decodeVersionedJson(bytes)["record"] as MigrationRecord);
}

export async function writeMigrationRecord(
  target: ObjectStore,
  { key }: MigrationSource,
  record: MigrationRecord,
): Promise<void> {
  await target.put(key, encodeVersionedJson({ record }));
}
