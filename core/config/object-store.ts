/**
 * `use_thanos_objstore` of Loki 3.x: its block says the same as the older ones under other names. So it becomes those,
 * and stands above what a file still has in them. Names of objects are the same in both.
 */
import type { Config } from "./config.ts";
import { keysBelow } from "./keys.ts";
import type { Item, Layer, Value } from "./value.ts";

const STORAGE = "storage_config.object_store";
const COMMON = "common.storage.object_store";
const USE = "storage_config.use_thanos_objstore";

/** Keys of an S3 bucket by what the older block calls them. */
const NAMES: Readonly<Record<string, string>> = {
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

/** The other stores: the same keys, or what the older block calls them. */
const OTHERS = [
  {
    kind: "gcs",
    block: "gcs",
    bucket: "bucket_name",
    names: { bucket_name: "bucket_name", service_account: "service_account" },
  },
  {
    kind: "azure",
    block: "azure",
    bucket: "container_name",
    names: Object.fromEntries(
      [
        ...["account_name", "account_key", "connection_string", "container_name"],
        ...["endpoint_suffix", "max_retries", "user_assigned_id", "chunk_delimiter"],
      ].map((name) => [name, name]),
    ),
  },
  {
    kind: "alibaba",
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
    kind: "bos",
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
  readonly kind: string;
  readonly block: string;
  /** Says that this store is meant. */
  readonly bucket: string;
  readonly names: Readonly<Record<string, string>>;
}[];

/** Services whose buckets have names of their own in the domain; elsewhere they are in the path. */
const HOSTED = /\.(amazonaws|googleapis|aliyuncs)\.com(\.cn)?(:\d+)?$/;

/** Empty unless `use_thanos_objstore` is on. */
export function objectStoreLayer(config: Config): Layer {
  const layer = new Map<string, Value>();
  if (!config.bool(USE)) return layer;
  const place = placeOf(config);
  const prefix = config.text(`${place}.storage_prefix`);
  for (const [key, value] of Object.entries(
    bucketOf((name) => config.value(`${place}.s3.${name}`)),
  )) {
    layer.set(`storage_config.aws.${key}`, value);
  }
  const inFolder = (folder: string) => (prefix === "" ? folder : `${folder}/${prefix}`);
  const folder = config.text(`${place}.filesystem.dir`);
  if (folder !== "") layer.set("storage_config.filesystem.directory", inFolder(folder));
  const isBucket =
    config.text(`${place}.s3.bucket_name`) !== "" ||
    OTHERS.some(({ kind, bucket }) => config.text(`${place}.${kind}.${bucket}`) !== "");
  for (const { kind, block, bucket, names } of OTHERS) {
    if (config.text(`${place}.${kind}.${bucket}`) === "") continue;
    const item = otherOf(kind, names, (name) => config.value(`${place}.${kind}.${name}`));
    for (const [key, value] of Object.entries(item))
      layer.set(`storage_config.${block}.${key}`, value);
  }
  for (const { kind, block, names } of OTHERS.slice(0, 2)) {
    const items = Object.entries((config.value(`${STORAGE}.named_stores.${kind}`) ?? {}) as Item);
    layer.set(
      `storage_config.named_stores.${block}`,
      named(items as [string, Item][], (item) => otherOf(kind, names, (name) => item[name])),
    );
  }
  layer.set("storage_config.object_prefix", isBucket && prefix !== "" ? `${prefix}/` : "");
  const [buckets, folders] = ["s3", "filesystem"].map((kind) =>
    Object.entries((config.value(`${STORAGE}.named_stores.${kind}`) ?? {}) as Item),
  ) as [[string, Item][], [string, Item][]];
  layer.set(
    "storage_config.named_stores.aws",
    named(buckets, (item) => bucketOf((name) => item[name])),
  );
  layer.set(
    "storage_config.named_stores.filesystem",
    named(folders, ({ dir }) => ({ directory: inFolder(String(dir)) })),
  );
  return layer;
}

/** The keys of one of these stores as the older block has them; none for a store that is not known. */
export function olderBlock(kind: string, read: (name: string) => Value | undefined): Item {
  if (kind === "s3") return bucketOf(read);
  return otherOf(kind, OTHERS.find((other) => other.kind === kind)?.names ?? {}, read);
}

function named(items: readonly [string, Item][], change: (item: Item) => Item): Item {
  return Object.fromEntries(items.map(([name, item]) => [name, change(item)]));
}

/** The block below `common` is that of all parts, unless storage has its own. */
function placeOf(config: Config): string {
  return config.isDefaultBelow(STORAGE) ? COMMON : STORAGE;
}

function otherOf(
  kind: string,
  names: Readonly<Record<string, string>>,
  read: (name: string) => Value | undefined,
): Item {
  const item: Record<string, Value> = {};
  for (const [key, name] of Object.entries(names)) item[key] = read(name) ?? "";
  if (kind !== "azure") return item;
  // Either counts only when there is no key.
  const isAssigned = Boolean(item["user_assigned_id"]);
  return { ...item, use_managed_identity: isAssigned, use_default_credentials: !isAssigned };
}

function bucketOf(read: (name: string) => Value | undefined): Item {
  const bucket: Record<string, Value> = {};
  for (const [key, name] of Object.entries(NAMES)) bucket[key] = read(name) ?? "";
  const lookup = read("bucket_lookup_type");
  const endpoint = String(read("endpoint"));
  const isInPath = lookup === "auto" && endpoint !== "" && !HOSTED.test(endpoint);
  return {
    ...bucket,
    s3: "",
    s3forcepathstyle: lookup === "path" || isInPath,
    storage_class: read("storage_class") || "STANDARD",
    signature_version: "v4",
    chunk_delimiter: "",
  };
}

/** What says where each store of a schema is. */
const PLACES = [
  [["s3", "aws"], "s3.bucket_name"],
  [["filesystem"], "filesystem.dir"],
  [["gcs"], "gcs.bucket_name"],
  [["azure"], "azure.container_name"],
  [["alibabacloud"], "alibaba.bucket"],
  [["bos"], "bos.bucket"],
] as const satisfies readonly (readonly [readonly string[], string])[];

/** What is wrong with the store that is used. */
export function objectStoreProblems(config: Config): readonly string[] {
  if (!config.bool(USE)) return [];
  const stores = config.items("schema_config.configs").map(({ object_store: name }) => name);
  const place = placeOf(config);
  const problems = [] as string[];
  for (const [names, key] of PLACES) {
    if (!names.some((name) => stores.includes(name))) continue;
    if (config.text(`${place}.${key}`) !== "") continue;
    problems.push(`use_thanos_objstore is on, and ${STORAGE}.${key} is not set`);
  }
  const lookup = config.text(`${place}.s3.bucket_lookup_type`);
  if (!["auto", "path", "virtual-hosted"].includes(lookup)) {
    problems.push(`bucket_lookup_type is "${lookup}", want auto, path or virtual-hosted`);
  }
  if (!/^[a-zA-Z0-9-]*$/.test(config.text(`${place}.storage_prefix`))) {
    problems.push(
      "storage prefix contains invalid characters, it may only contain letters, digits and dashes",
    );
  }
  return problems;
}

/** A warning where the block is set and not used. */
export function idleObjectStore(config: Config): readonly string[] {
  if (config.bool(USE)) return [];
  const idle = [STORAGE, COMMON].filter((place) =>
    keysBelow(place).some(({ path, type }) => type !== "free" && !config.isDefault(path)),
  );
  return idle.map((place) => `${place} has no effect: ${USE} is false`);
}
