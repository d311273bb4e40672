/**
 * Opens the object stores of Baidu (BOS), Alibaba (OSS) and IBM (COS). Loki has a separate client
 * for each. lokits translates their settings and uses their S3-compatible APIs.
 */
import type { S3Options } from "../../core/storage/objstore/s3-settings.ts";
import { UsageError } from "../terminal/flags.ts";
import type { RemoteOpener, SettingReader } from "./remote-opener.ts";
import { formatS3Location, openS3Options, readS3Options } from "./s3.ts";

/** Translates a provider's block to `storage_config.aws` options. */
type ToS3Options = (read: SettingReader) => S3Options;

const textReader = (read: SettingReader) => (key: string) => String(read(key) ?? "");

function readAccessKeys(read: SettingReader): S3Options {
  const text = textReader(read);
  return {
    access_key_id: text("access_key_id"),
    secret_access_key: text("secret_access_key"),
  };
}

/** Options for Baidu Object Storage, whose S3 endpoint is the native one prefixed with `s3.`. */
export const bosOptions: ToS3Options = (read) => {
  const host = parseHost(textReader(read)("endpoint") || "bj.bcebos.com");
  return {
    ...readAccessKeys(read),
    bucketnames: textReader(read)("bucket_name"),
    endpoint: `https://${host.startsWith("s3.") ? host : `s3.${host}`}`,
    region: host.replace(/^s3\./, "").split(".")[0]!,
    s3forcepathstyle: true,
  };
};

/**
 * Options for Alibaba Cloud OSS, whose native endpoint also serves S3, in virtual-hosted style
 * only.
 */
export const ossOptions: ToS3Options = (read) => {
  const host = parseHost(textReader(read)("endpoint"));
  return {
    ...readAccessKeys(read),
    bucketnames: textReader(read)("bucket"),
    endpoint: `https://${host}`,
    region: host.split(".")[0]!,
  };
};

/** Options for IBM Cloud Object Storage, whose settings mostly have the same names as S3's. */
export const cosOptions: ToS3Options = (read) => ({
  ...readS3Options(read),
  s3forcepathstyle: read("forcepathstyle") === true,
});

export const BOS: RemoteOpener = createS3CompatibleOpener("bos", bosOptions);
export const OSS: RemoteOpener = createS3CompatibleOpener("alibabacloud", ossOptions);
export const COS: RemoteOpener = createS3CompatibleOpener("cos", cosOptions);

function parseHost(endpoint: string): string {
  return endpoint.replace(/^https?:\/\//, "").replace(/\/$/, "");
}

/**
 * Creates the opener for the provider `name`. It opens a store only from the configuration; with
 * `--store`, the user must give an `s3://` URL instead.
 */
function createS3CompatibleOpener(name: string, toS3Options: ToS3Options): RemoteOpener {
  return {
    openFromUrl: async () => {
      throw new UsageError(
        `--store: ${name} is supported through its S3 API, as s3://bucket?endpoint=…`,
      );
    },
    openFromConfig: async (read, telemetry) => {
      const options = toS3Options(read);
      const objects = await openS3Options(options, process.env, telemetry);
      return { objects, remote: formatS3Location(options) };
    },
  };
}
