/** Where the configuration keeps rules: in a folder, or in a bucket. */
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import { diskRuleFiles } from "../../../adapters/disk/rule-files.ts";
import type { Config } from "../../../core/config/config.ts";
import { KEYS } from "../../../core/config/keys.ts";
import { olderBlock } from "../../../core/config/object-store.ts";
import type { Item, Value } from "../../../core/config/value.ts";
import { parseGoDuration } from "../../../core/lib/go/duration.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import type { RuleFiles } from "../../../core/ports/rules.ts";
import { prefixedStore } from "../../../core/storage/store/objects/prefixed.ts";
import type { Told } from "../../stores/remote-opener.ts";
import { REMOTE_TYPES } from "../../stores/remote-types.ts";

export type RulePlace =
  | { readonly files: RuleFiles; readonly isWritable: boolean }
  | { readonly objects: ObjectStore };

type Open = (told: Told) => Promise<RulePlace>;

const BUCKETS = ["s3", "gcs", "azure"];

/** Undefined where it names no place that lokits has. */
export function rulePlace(config: Config): Open | undefined {
  const newer = config.bool("storage_config.use_thanos_objstore") ? newerPlace(config) : undefined;
  const type = config.text("ruler.storage.type");
  return (
    newer ??
    (type === "local"
      ? folder(config, config.text("ruler.storage.local.directory"))
      : bucket(config, type))
  );
}

/** Without reading any. */
export async function hasRules(place: RulePlace, signal: AbortSignal): Promise<boolean> {
  if ("files" in place) return (await place.files.tenants()).length > 0;
  // Not by folders: some lookalikes of S3 name none that has only folders in it.
  for await (const _ of place.objects.list("rules/", { signal })) return true;
  return false;
}

/** Loki 3.x's block, whose keys are those of `storage_config.object_store`. */
function newerPlace(config: Config): Open | undefined {
  const read = (path: string) => {
    const given = path
      .split(".")
      .reduce<Value | undefined>(
        (block, key) => (block as Item | undefined)?.[key],
        config.value("ruler_storage"),
      );
    const key = KEYS.get(`storage_config.object_store.${path}`);
    return given && key?.type === "duration"
      ? parseGoDuration(String(given))
      : (given ?? key?.initial);
  };
  const text = (path: string) => String(read(path) ?? "");
  const backend = text("backend") || "filesystem";
  const prefix = text("storage_prefix");
  if (backend === "local") return folder(config, text("local.directory"));
  if (backend === "filesystem" && text("filesystem.dir") !== "") {
    return async () => ({ objects: new DiskObjectStore(`${text("filesystem.dir")}/${prefix}`) });
  }
  return bucket(config, backend, {
    prefix,
    keys: olderBlock(backend, (name) => read(`${backend}.${name}`)),
  });
}

function folder(config: Config, directory: string): Open | undefined {
  if (directory === "") return undefined;
  return async () => ({
    files: diskRuleFiles(directory),
    isWritable: config.bool("ruler.storage.local.writable"),
  });
}

function bucket(
  config: Config,
  type: string,
  { prefix = "", keys = {} as Item } = {},
): Open | undefined {
  if (!BUCKETS.includes(type)) return undefined;
  return async (told) => {
    const opener = await REMOTE_TYPES.find(({ names }) => names.includes(type))!.load();
    const read = (key: string) => {
      const own = `ruler.storage.${type}.${key}`;
      return keys[key] ?? (KEYS.has(own) ? config.value(own) : undefined);
    };
    const { objects } = await opener.bySettings(read, told);
    return { objects: prefix === "" ? objects : prefixedStore(objects, `${prefix}/`) };
  };
}
