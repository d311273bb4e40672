/**
 * The registry of object store providers. A new one needs a driver, its settings and an entry here.
 */
import type { RemoteOpener } from "./remote-opener.ts";

export interface StoreProvider {
  /**
   * The values of a schema period's `object_store` that select this provider. The first is
   * canonical.
   */
  readonly names: readonly string[];
  /** The provider's key under `storage_config` and `storage_config.named_stores`. */
  readonly block: string;
  /** The provider's URL schemes, such as `s3` for `s3://bucket`. */
  readonly schemes: readonly string[];
  /** Loaded lazily, because vendor SDKs are slow to import and commands on files need none. */
  readonly load: () => Promise<RemoteOpener>;
}

export const STORE_PROVIDERS: readonly StoreProvider[] = [
  {
    names: ["s3", "aws"],
    block: "aws",
    schemes: ["s3", "inmemory"],
    load: async () => (await import("./s3.ts")).S3,
  },
  {
    names: ["gcs"],
    block: "gcs",
    schemes: ["gs", "gcs"],
    load: async () => (await import("./gcs.ts")).GCS,
  },
  {
    names: ["azure"],
    block: "azure",
    schemes: ["azure"],
    load: async () => (await import("./azure.ts")).AZURE,
  },
  {
    names: ["bos"],
    block: "bos",
    schemes: ["bos"],
    load: async () => (await import("./s3-compatible.ts")).BOS,
  },
  {
    names: ["alibabacloud"],
    block: "alibabacloud",
    schemes: ["oss"],
    load: async () => (await import("./s3-compatible.ts")).OSS,
  },
  {
    names: ["cos"],
    block: "cos",
    schemes: ["cos"],
    load: async () => (await import("./s3-compatible.ts")).COS,
  },
];
