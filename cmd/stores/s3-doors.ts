/** Stores that have a client of their own in Loki and speak S3 as well: here they are asked by that. */
import type { S3Options } from "../../core/storage/objstore/s3-settings.ts";
import { UsageError } from "../terminal/flags.ts";
import type { ReadKey, RemoteOpener } from "./remote-opener.ts";
import { openS3Options, optionsOf, remoteOf } from "./s3.ts";

/** What a block of `storage_config` says, as `storage_config.aws` says it. */
type Translate = (read: ReadKey) => S3Options;

const textOf = (read: ReadKey) => (key: string) => String(read(key) ?? "");

function keysOf(read: ReadKey): S3Options {
  const text = textOf(read);
  return {
    access_key_id: text("access_key_id"),
    secret_access_key: text("secret_access_key"),
  };
}

/** `bj.bcebos.com` has its S3 API at `s3.bj.bcebos.com`. */
export const bosOptions: Translate = (read) => {
  const host = hostOf(textOf(read)("endpoint") || "bj.bcebos.com");
  return {
    ...keysOf(read),
    bucketnames: textOf(read)("bucket_name"),
    endpoint: `https://${host.startsWith("s3.") ? host : `s3.${host}`}`,
    region: host.replace(/^s3\./, "").split(".")[0]!,
    s3forcepathstyle: true,
  };
};

/** `oss-cn-hangzhou.aliyuncs.com` speaks both, and has buckets in the host's name alone. */
export const ossOptions: Translate = (read) => {
  const host = hostOf(textOf(read)("endpoint"));
  return {
    ...keysOf(read),
    bucketnames: textOf(read)("bucket"),
    endpoint: `https://${host}`,
    region: host.split(".")[0]!,
  };
};

/** IBM's is S3, but for who asks. */
export const cosOptions: Translate = (read) => ({
  ...optionsOf(read),
  s3forcepathstyle: read("forcepathstyle") === true,
});

function hostOf(endpoint: string): string {
  return endpoint.replace(/^https?:\/\//, "").replace(/\/$/, "");
}

export function s3Door(name: string, translate: Translate): RemoteOpener {
  return {
    byAddress: async () => {
      throw new UsageError(`--store: ${name} is asked by its S3 API, as s3://bucket?endpoint=…`);
    },
    bySettings: async (read, told) => {
      const options = translate(read);
      const objects = await openS3Options(options, process.env, told);
      return { objects, remote: remoteOf(options) };
    },
  };
}
