/** The types of stores that are reached over the network. Another one is an adapter, its settings, and a line here. */
import type { RemoteOpener } from "./remote-opener.ts";

export interface RemoteType {
  /** What a schema calls it in `object_store`; the first name stands for all. */
  readonly names: readonly string[];
  /** Its block below `storage_config` and below `storage_config.named_stores`. */
  readonly block: string;
  /** What its addresses begin with: `s3` for `s3://bucket`. */
  readonly schemes: readonly string[];
  /** Loaded when the first one is opened: a vendor's client takes a while, and commands on files do without. */
  readonly load: () => Promise<RemoteOpener>;
}

export const REMOTE_TYPES: readonly RemoteType[] = [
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
    load: async () => {
      const { bosOptions, s3Door } = await import("./s3-doors.ts");
      return s3Door("bos", bosOptions);
    },
  },
  {
    names: ["alibabacloud"],
    block: "alibabacloud",
    schemes: ["oss"],
    load: async () => {
      const { ossOptions, s3Door } = await import("./s3-doors.ts");
      return s3Door("alibabacloud", ossOptions);
    },
  },
  {
    names: ["cos"],
    block: "cos",
    schemes: ["cos"],
    load: async () => {
      const { cosOptions, s3Door } = await import("./s3-doors.ts");
      return s3Door("cos", cosOptions);
    },
  },
];
