/** Expands shortcut flags, such as `--data-dir` and `--store`, into the configuration keys that they set. */
import { quote } from "../lib/go/quote.ts";
import { ConfigError } from "./config-error.ts";
import { isScalar, KEYS } from "./keys.ts";
import { SCALARS } from "./scalars.ts";
import type { Layer, Value } from "./value.ts";

/** Values by key, written as on a command line. */
type Settings = Record<string, string>;

const SHORTCUTS = {
  "data-dir": (path: string): Settings => ({ "common.path_prefix": path }),
  listen: listenSettings,
  store: storeSettings,
  retention: (period: string): Settings => ({
    "limits_config.retention_period": period,
    "compactor.retention_enabled": "true",
  }),
  join: (members: string): Settings => ({
    "memberlist.join_members": members,
    "ingester.lifecycler.membership": "cluster",
  }),
  "secret-file": (path: string): Settings => ({ "cluster_auth.secret_file": path }),
};

/** Adds the keys of the given shortcuts to a layer. Throws ConfigError if the layer gives one of them another value. */
export function withShortcuts(
  layer: Layer,
  values: Readonly<Partial<Record<string, string>>>,
): Layer {
  const result = new Map<string, Value>(layer);
  for (const [name, expand] of Object.entries(SHORTCUTS)) {
    const text = values[name];
    if (text === undefined) continue;
    try {
      if (text === "") throw new Error("it is empty");
      for (const [path, setting] of Object.entries(expand(text))) {
        const { type } = KEYS.get(path)!;
        const value = isScalar(type) ? SCALARS[type].parseFlag(setting) : setting.split(/ *, */);
        if (layer.has(path) && layer.get(path) !== value) throw new Error(`it contradicts ${path}`);
        result.set(path, value);
      }
    } catch (error) {
      // The message omits the value, because a bucket URL may contain credentials.
      const message = `invalid value for --${name}: ${(error as Error).message}`;
      throw new ConfigError("flag", message);
    }
  }
  return result;
}

/**
 * Expands `--listen`. A bare port keeps the configured listen address, whereas `:3100` listens on
 * all interfaces.
 */
function listenSettings(address: string): Settings {
  // Match `[HOST:]PORT`, where the host is a name, an IPv4 address or an IPv6 address in brackets.
  const [, host, port] = /^(?:(\[[^\]]+\]|[\w.-]*):)?(\d{1,5})$/.exec(address) ?? [];
  if (port === undefined || Number(port) > 65_535)
    throw new Error("want PORT or HOST:PORT, such as 0.0.0.0:3100");
  return {
    "server.http_listen_port": String(Number(port)),
    ...(host !== undefined && { "server.http_listen_address": host.replace(/^\[|\]$/g, "") }),
  };
}

interface BucketScheme {
  /** The name of the provider's block in `storage_config`. */
  readonly block: string;
  readonly bucketKey: string;
  /** Maps each URL query parameter to the key that it sets in the block. */
  readonly parameters: Readonly<Settings>;
}

const GCS: BucketScheme = {
  block: "gcs",
  bucketKey: "bucket_name",
  parameters: { endpoint: "endpoint" },
};
const SCHEMES: ReadonlyMap<string, BucketScheme> = new Map(
  Object.entries({
    s3: {
      block: "aws",
      bucketKey: "bucketnames",
      parameters: {
        region: "region",
        endpoint: "endpoint",
        s3forcepathstyle: "s3forcepathstyle",
        insecure: "insecure",
        sse: "sse.type",
        storage_class: "storage_class",
      },
    },
    gs: GCS,
    gcs: GCS,
    azure: { block: "azure", bucketKey: "container_name", parameters: { account: "account_name" } },
  }),
);

/** Expands `--store`, which is a directory or a bucket URL, as in the other commands. */
function storeSettings(address: string): Settings {
  // Reject a mistyped URL such as `s3:/logs`. Treating it as a directory would silently keep the
  // logs on the local disk.
  const isUrl = address.includes("://") || /^(?:s3|gc?s|azure)(?::|\/\/)/i.test(address);
  if (!isUrl || address.startsWith("file://")) {
    const path = address.startsWith("file://") ? decodeURIComponent(address.slice(7)) : address;
    return {
      "common.storage.filesystem.chunks_directory": path,
      "storage_config.filesystem.directory": path,
    };
  }
  // Match `scheme://bucket[/path][?query]`. A URL with credentials does not match.
  const [, name = "", bucket = "", path = "", query = ""] =
    /^(\w+):\/\/([\w.-]+)(\/[^?@]*)?(?:\?(.*))?$/.exec(address) ?? [];
  const scheme = SCHEMES.get(name.toLowerCase());
  if (scheme === undefined)
    throw new Error(
      "want a directory, s3://BUCKET, gs://BUCKET or azure://CONTAINER, without credentials",
    );
  const block = `storage_config.${scheme.block}`;
  const settings: Settings = { [`${block}.${scheme.bucketKey}`]: bucket };
  const prefix = path.split("/").filter(Boolean).join("/");
  if (prefix !== "") settings["storage_config.object_prefix"] = `${prefix}/`;
  const parameters = new URLSearchParams(query);
  // Use path-style URLs with a custom endpoint, because S3-compatible services rarely have a host
  // name per bucket.
  if (scheme.block === "aws" && parameters.has("endpoint"))
    settings[`${block}.s3forcepathstyle`] = "true";
  for (const [parameter, value] of parameters) {
    if (!Object.hasOwn(scheme.parameters, parameter))
      throw new Error(
        `unknown parameter ${quote(parameter)}, want ${Object.keys(scheme.parameters).join(", ")}`,
      );
    const key = `${block}.${scheme.parameters[parameter]}`;
    // A boolean parameter without a value, such as `?insecure`, means true.
    settings[key] = value === "" && KEYS.get(key)?.type === "bool" ? "true" : value;
  }
  return settings;
}
