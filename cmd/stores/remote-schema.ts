/**
 * Implements the `--remote-schema` flag of commands that query a bucket directly. As in Loki's
 * logcli, it takes the storage schema from a YAML file in the bucket instead of the local
 * configuration.
 */

import { replaceSchemaConfig } from "../../core/config/replace-schema-config.ts";
import { literalTenant, SINGLE_TENANT } from "../../core/model/tenant.ts";
import { readTextFile } from "../platform/text-file.ts";
import { UsageError } from "../terminal/flags.ts";
import { resolveStores } from "./open-buckets.ts";

export interface BucketLocation {
  readonly store: string | undefined;
  /** The path of Loki's configuration file. */
  readonly config: string | undefined;
  /** May be undefined if the bucket has only one tenant. */
  readonly tenant: string | undefined;
  readonly hasRemoteSchema?: boolean;
  /** The store that holds the remote schema; by default the first. */
  readonly schemaStore?: string | undefined;
}

/**
 * Returns a function that reads a configuration file and replaces its `schema_config` with the one
 * in the bucket. Returns undefined without `--remote-schema`. Throws UsageError if the bucket has
 * no schema.
 */
export async function createRemoteSchemaConfigReader(
  location: BucketLocation,
): Promise<((path: string) => Promise<string>) | undefined> {
  if (!location.hasRemoteSchema) return undefined;
  if (location.config === undefined)
    throw new UsageError("--remote-schema needs --config.file; --store alone finds its schema");
  const schema = await fetchRemoteSchema(location);
  return async (path) => replaceSchemaConfig(await readTextFile(path), schema);
}

async function fetchRemoteSchema(location: BucketLocation): Promise<string> {
  const { stores } = await resolveStores(location);
  const name = location.schemaStore;
  const store =
    name === undefined ? stores[0] : stores.find((candidate) => candidate.name.startsWith(name));
  if (store === undefined) {
    const names = stores.map((candidate) => candidate.name).join(", ");
    throw new UsageError(`--schema-store is "${name}", want one of ${names}`);
  }
  const org = location.tenant;
  const tenant = org === undefined ? SINGLE_TENANT : literalTenant(org);
  const keys = [`${tenant}-schemaconfig.yaml`, "schemaconfig.yaml"];
  for (const key of keys) {
    const bytes = await store.objects.get(key);
    if (bytes !== undefined) return new TextDecoder().decode(bytes);
  }
  throw new UsageError(`--remote-schema: neither ${keys.join(" nor ")} is in ${store.name}`);
}
