/** The types of stores that are reached over the network. Another one is an adapter, its settings, and a line here. */
import type { Value } from "../../../core/config/value.ts";
import type { Journal } from "../../../core/ports/journal.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import type { OpenedStore } from "./opened-store.ts";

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

export interface RemoteOpener {
  /** Throws UsageError for an address that is none. */
  byAddress(address: string): Promise<OpenedStore>;
  /** By the keys of its block. Throws BadRequest in Loki's words for settings that cannot be. */
  bySettings(read: ReadKey, told: Told): Promise<RemoteBucket>;
}

export type ReadKey = (key: string) => Value | undefined;

/** Who hears of each request, and of what the service does not take. */
export interface Told {
  readonly meter?: Pick<Meter, "observe">;
  readonly journal?: Journal;
}

export interface RemoteBucket {
  readonly objects: ObjectStore;
  /** As `OpenedStore.remote`. */
  readonly remote: string | undefined;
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
