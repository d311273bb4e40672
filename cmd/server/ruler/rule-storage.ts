/**
 * Finds where the configuration keeps alerting and recording rules: in a folder of YAML files or in
 * a bucket. Opening the storage is a separate step, so that startup checks can ask whether any is
 * configured without connecting to it.
 */
import { dirname, resolve } from "node:path";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import { diskRuleFiles } from "../../../adapters/disk/rule-files.ts";
import type { Config } from "../../../core/config/config.ts";
import { KEYS } from "../../../core/config/keys.ts";
import { toProviderBlock } from "../../../core/config/thanos-objstore.ts";
import type { Item, Value } from "../../../core/config/value.ts";
import { parseGoDuration } from "../../../core/lib/go/duration.ts";
import type { RuleStorage } from "../../../core/ports/rules.ts";
import { sharesRings } from "../../../core/server/settings/ring-settings.ts";
import { prefixedStore } from "../../../core/storage/store/objects/prefixed.ts";
import { openNamedStore } from "../../stores/named-store.ts";
import { STORE_PROVIDERS } from "../../stores/providers.ts";
import type { StoreTelemetry } from "../../stores/remote-opener.ts";

interface RuleStorageOpener {
  (telemetry: StoreTelemetry): Promise<RuleStorage>;
  /** Set for a folder that the API may not change. */
  readonly isReadOnly?: boolean;
  /** Set for a bucket, in which all rulers see the same rules. */
  readonly isShared?: boolean;
  /** Set if that bucket is the store of the logs. */
  readonly isInStore?: boolean;
}

const BUCKET_TYPES = ["s3", "gcs", "azure"];

/**
 * Returns a function that opens the rule storage, or undefined if no supported storage is
 * configured.
 */
export function ruleStorageOpener(config: Config): RuleStorageOpener | undefined {
  const loki3Opener = config.bool("storage_config.use_thanos_objstore")
    ? loki3StorageOpener(config)
    : undefined;
  const type = config.text("ruler.storage.type");
  if (loki3Opener !== undefined) return loki3Opener;
  const storeOpener = BUCKET_TYPES.includes(type) ? undefined : defaultStoreOpener(config);
  if (storeOpener !== undefined) return storeOpener;
  if (type === "local") return folderOpener(config, config.text("ruler.storage.local.directory"));
  return bucketOpener(config, type);
}

/**
 * A default server keeps its rules where its logs are, so that they outlive its disk and reach every
 * member. A single server on another program's bucket does not, as that program would evaluate them.
 */
function defaultStoreOpener(config: Config): RuleStorageOpener | undefined {
  if (!config.hasDefaultRuleStorage || isInMemory(config)) return undefined;
  const name = String(config.items("schema_config.configs").at(-1)!["object_store"]);
  const chunks = resolve(config.text("storage_config.filesystem.directory"));
  const isInDataDir =
    name === "filesystem" &&
    [config.text("common.path_prefix"), dirname(config.text("ruler.storage.local.directory"))].some(
      (dataDir) => resolve(dataDir, "chunks") === chunks,
    );
  if ((isInDataDir || config.hasForeignBucket) && !sharesRings(config)) return undefined;
  const open: RuleStorageOpener = async (telemetry) => ({
    objects: (await openNamedStore(config, name, telemetry)).objects,
  });
  return Object.assign(open, { isShared: true, isInStore: true });
}

export function isInMemory(config: Config): boolean {
  return config.text("storage_config.aws.s3").startsWith("inmemory:");
}

/**
 * Returns the opener for Loki 3.x's `ruler_storage` block, which has the same keys as
 * `storage_config.object_store`.
 */
function loki3StorageOpener(config: Config): RuleStorageOpener | undefined {
  // `ruler_storage` is held as one raw value, so each key takes its type and default from its
  // counterpart in `storage_config.object_store`.
  const read = (path: string) => {
    let configured: Value | undefined = config.value("ruler_storage");
    for (const name of path.split(".")) configured = (configured as Item | undefined)?.[name];
    const key = KEYS.get(`storage_config.object_store.${path}`);
    return configured && key?.type === "duration"
      ? parseGoDuration(String(configured))
      : (configured ?? key?.defaultValue);
  };
  const text = (path: string) => String(read(path) ?? "");
  const backend = text("backend") || "filesystem";
  const prefix = text("storage_prefix");
  if (backend === "local") return folderOpener(config, text("local.directory"));
  if (backend === "filesystem" && text("filesystem.dir") !== "") {
    return async () => ({ objects: new DiskObjectStore(`${text("filesystem.dir")}/${prefix}`) });
  }
  return bucketOpener(config, backend, {
    prefix,
    keys: toProviderBlock(backend, (name) => read(`${backend}.${name}`)),
  });
}

function folderOpener(config: Config, directory: string): RuleStorageOpener | undefined {
  if (directory === "") return undefined;
  const isWritable = config.bool("ruler.storage.local.writable");
  const open = async () => ({ files: diskRuleFiles(directory), isWritable });
  return Object.assign(open, { isReadOnly: !isWritable });
}

function bucketOpener(
  config: Config,
  type: string,
  { prefix = "", keys = {} as Item } = {},
): RuleStorageOpener | undefined {
  if (!BUCKET_TYPES.includes(type)) return undefined;
  const open: RuleStorageOpener = async (telemetry) => {
    const opener = await STORE_PROVIDERS.find(({ names }) => names.includes(type))!.load();
    const read = (key: string) => {
      const configKey = `ruler.storage.${type}.${key}`;
      return keys[key] ?? (KEYS.has(configKey) ? config.value(configKey) : undefined);
    };
    const { objects } = await opener.openFromConfig(read, telemetry);
    return { objects: prefix === "" ? objects : prefixedStore(objects, `${prefix}/`) };
  };
  return Object.assign(open, { isShared: true });
}
