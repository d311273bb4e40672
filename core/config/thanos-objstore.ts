/**
 * Translates Loki 3's Thanos-style `object_store` block to the older per-provider blocks, such as
 * `storage_config.aws`. It applies if `use_thanos_objstore` is on, and then overrides those blocks.
 * Both styles store objects under the same names.
 */
import type { Config } from "./config.ts";
import { keysBelow } from "./keys.ts";
import type { Item, Layer, Value } from "./value.ts";

const STORAGE = "storage_config.object_store";
const COMMON = "common.storage.object_store";
const ENABLED_KEY = "storage_config.use_thanos_objstore";

/** Maps each S3 key of the older block to its Thanos name. */
const S3_KEY_NAMES: Readonly<Record<string, string>> = {
  bucketnames: "bucket_name",
  endpoint: "endpoint",
  region: "region",
  access_key_id: "access_key_id",
  secret_access_key: "secret_access_key",
  session_token: "session_token",
  insecure: "insecure",
  "backoff_config.max_retries": "max_retries",
  "sse.type": "sse.type",
  "sse.kms_key_id": "sse.kms_key_id",
  "sse.kms_encryption_context": "sse.kms_encryption_context",
  "http_config.idle_conn_timeout": "http.idle_conn_timeout",
  "http_config.response_header_timeout": "http.response_header_timeout",
  "http_config.insecure_skip_verify": "http.insecure_skip_verify",
  "http_config.ca_file": "http.tls_ca_path",
  "http_config.cert_file": "http.tls_cert_path",
  "http_config.key_file": "http.tls_key_path",
  "http_config.server_name": "http.tls_server_name",
  sts_endpoint: "sts_endpoint",
};

/** The providers other than S3. Each has a Thanos block and an older `block`. */
const OTHER_PROVIDERS = [
  {
    thanosBlock: "gcs",
    block: "gcs",
    bucket: "bucket_name",
    names: { bucket_name: "bucket_name", service_account: "service_account" },
  },
  {
    thanosBlock: "azure",
    block: "azure",
    bucket: "container_name",
    names: Object.fromEntries(
      [
        "account_name",
        "account_key",
        "connection_string",
        "container_name",
        "endpoint_suffix",
        "max_retries",
        "user_assigned_id",
        "chunk_delimiter",
      ].map((name) => [name, name]),
    ),
  },
  {
    thanosBlock: "alibaba",
    block: "alibabacloud",
    bucket: "bucket",
    names: {
      bucket: "bucket",
      endpoint: "endpoint",
      access_key_id: "access_key_id",
      secret_access_key: "access_key_secret",
    },
  },
  {
    thanosBlock: "bos",
    block: "bos",
    bucket: "bucket",
    names: {
      bucket_name: "bucket",
      endpoint: "endpoint",
      access_key_id: "access_key",
      secret_access_key: "secret_key",
    },
  },
] as const satisfies readonly {
  readonly thanosBlock: string;
  readonly block: string;
  /** The key that marks this store as configured. */
  readonly bucket: string;
  /** Maps each key of the older block to its Thanos key. */
  readonly names: Readonly<Record<string, string>>;
}[];

/** The providers that can have named stores, each with the name of its older block. */
const NAMED_STORE_BLOCKS = { s3: "aws", gcs: "gcs", azure: "azure" };

/** Services that use virtual-hosted addressing. Others use path style. */
const VIRTUAL_HOSTED_ENDPOINT = /\.(amazonaws|googleapis|aliyuncs)\.com(\.cn)?(:\d+)?$/;

/** Returns the translated settings. The result is empty unless `use_thanos_objstore` is on. */
export function translateThanosSettings(config: Config): Layer {
  const layer = new Map<string, Value>();
  if (!config.bool(ENABLED_KEY)) return layer;
  const blockPath = activeBlockPath(config);
  const prefix = config.text(`${blockPath}.storage_prefix`);
  const appendPrefix = (folder: string) => (prefix === "" ? folder : `${folder}/${prefix}`);
  const translateBlock = (thanosBlock: string, block: string) => {
    const values = toProviderBlock(thanosBlock, (name) =>
      config.value(`${blockPath}.${thanosBlock}.${name}`),
    );
    for (const [key, value] of Object.entries(values))
      layer.set(`storage_config.${block}.${key}`, value);
  };

  translateBlock("s3", "aws");
  const folder = config.text(`${blockPath}.filesystem.dir`);
  if (folder !== "") layer.set("storage_config.filesystem.directory", appendPrefix(folder));
  const configuredProviders = OTHER_PROVIDERS.filter(
    ({ thanosBlock, bucket }) => config.text(`${blockPath}.${thanosBlock}.${bucket}`) !== "",
  );
  for (const { thanosBlock, block } of configuredProviders) translateBlock(thanosBlock, block);

  const hasBucket =
    config.text(`${blockPath}.s3.bucket_name`) !== "" || configuredProviders.length > 0;
  layer.set("storage_config.object_prefix", hasBucket && prefix !== "" ? `${prefix}/` : "");

  for (const [thanosBlock, block] of Object.entries(NAMED_STORE_BLOCKS)) {
    const stores = mapNamedStores(config, thanosBlock, (store) =>
      toProviderBlock(thanosBlock, (name) => store[name]),
    );
    layer.set(`storage_config.named_stores.${block}`, stores);
  }
  const directories = mapNamedStores(config, "filesystem", ({ dir }) => ({
    directory: appendPrefix(String(dir)),
  }));
  layer.set("storage_config.named_stores.filesystem", directories);
  return layer;
}

/** Translates a store's keys to the older block. The result is empty for an unknown store. */
export function toProviderBlock(
  thanosBlock: string,
  read: (name: string) => Value | undefined,
): Item {
  if (thanosBlock === "s3") return translateS3(read);
  return translateProvider(
    thanosBlock,
    OTHER_PROVIDERS.find((other) => other.thanosBlock === thanosBlock)?.names ?? {},
    read,
  );
}

function mapNamedStores(
  config: Config,
  thanosBlock: string,
  translate: (store: Item) => Item,
): Item {
  const stores = (config.value(`${STORAGE}.named_stores.${thanosBlock}`) ?? {}) as Record<
    string,
    Item
  >;
  return Object.fromEntries(
    Object.entries(stores).map(([name, store]) => [name, translate(store)]),
  );
}

/** The block under `common` applies unless `storage_config` has its own. */
function activeBlockPath(config: Config): string {
  return config.isDefaultBelow(STORAGE) ? COMMON : STORAGE;
}

function translateProvider(
  thanosBlock: string,
  names: Readonly<Record<string, string>>,
  read: (name: string) => Value | undefined,
): Item {
  const item: Record<string, Value> = {};
  for (const [key, name] of Object.entries(names)) item[key] = read(name) ?? "";
  if (thanosBlock !== "azure") return item;
  // These two authentication modes take effect only if no account key is set.
  const isAssigned = Boolean(item["user_assigned_id"]);
  return { ...item, use_managed_identity: isAssigned, use_default_credentials: !isAssigned };
}

function translateS3(read: (name: string) => Value | undefined): Item {
  const bucket: Record<string, Value> = {};
  for (const [key, name] of Object.entries(S3_KEY_NAMES)) bucket[key] = read(name) ?? "";
  const lookup = read("bucket_lookup_type");
  const endpoint = String(read("endpoint"));
  const defaultsToPathStyle =
    lookup === "auto" && endpoint !== "" && !VIRTUAL_HOSTED_ENDPOINT.test(endpoint);
  return {
    ...bucket,
    // Clear the older block's URL, so that it cannot override the translated keys.
    s3: "",
    s3forcepathstyle: lookup === "path" || defaultsToPathStyle,
    storage_class: read("storage_class") || "STANDARD",
    signature_version: "v4",
    chunk_delimiter: "",
  };
}

/** The key that each `object_store` of a schema requires. */
const REQUIRED_KEYS = [
  { names: ["s3", "aws"], key: "s3.bucket_name" },
  { names: ["filesystem"], key: "filesystem.dir" },
  { names: ["gcs"], key: "gcs.bucket_name" },
  { names: ["azure"], key: "azure.container_name" },
  { names: ["alibabacloud"], key: "alibaba.bucket" },
  { names: ["bos"], key: "bos.bucket" },
];

export function objectStoreProblems(config: Config): readonly string[] {
  if (!config.bool(ENABLED_KEY)) return [];
  const stores = config.items("schema_config.configs").map(({ object_store: name }) => name);
  const blockPath = activeBlockPath(config);
  const problems = [] as string[];
  for (const { names, key } of REQUIRED_KEYS) {
    if (!names.some((name) => stores.includes(name))) continue;
    if (config.text(`${blockPath}.${key}`) !== "") continue;
    problems.push(`use_thanos_objstore is on, and ${STORAGE}.${key} is not set`);
  }
  const lookup = config.text(`${blockPath}.s3.bucket_lookup_type`);
  if (!["auto", "path", "virtual-hosted"].includes(lookup)) {
    problems.push(`bucket_lookup_type is "${lookup}", want auto, path or virtual-hosted`);
  }
  if (!/^[a-zA-Z0-9-]*$/.test(config.text(`${blockPath}.storage_prefix`))) {
    problems.push(
      "storage prefix contains invalid characters, it may only contain letters, digits and dashes",
    );
  }
  return problems;
}

/** Warns about each `object_store` block that is set while `use_thanos_objstore` is off. */
export function unusedObjectStoreWarnings(config: Config): readonly string[] {
  if (config.bool(ENABLED_KEY)) return [];
  const unusedBlocks = [STORAGE, COMMON].filter((blockPath) =>
    keysBelow(blockPath).some(({ path, type }) => type !== "free" && !config.isDefault(path)),
  );
  return unusedBlocks.map((blockPath) => `${blockPath} has no effect: ${ENABLED_KEY} is false`);
}
