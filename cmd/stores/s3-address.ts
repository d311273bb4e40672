/**
 * Parses the S3 URLs that `--store` accepts:
 *
 *     s3://bucket/prefix?region=eu-west-1
 *     s3://bucket?endpoint=http://127.0.0.1:9000&region=us-east-1
 *     s3://KEY:SECRET@region/bucket     Loki's forms (core/storage/objstore/s3-url.ts)
 *     inmemory:///bucket
 */

import type { S3Options } from "../../core/storage/objstore/s3-settings.ts";
import { parseBucketAddress } from "./bucket-address.ts";

export interface S3Address {
  readonly options: S3Options;
  /** The key prefix, which is either empty or ends in "/". */
  readonly prefix: string;
  /** The name for messages, without credentials. */
  readonly name: string;
}

/** The supported query parameters. */
const PARAMETERS: Readonly<Record<string, (value: string) => S3Options>> = {
  region: (region) => ({ region }),
  endpoint: (endpoint) => ({ endpoint }),
  s3forcepathstyle: (value) => ({ s3forcepathstyle: isTrue(value) }),
  insecure: (value) => ({ insecure: isTrue(value) }),
  sse: (type) => ({ sse: { type } }),
  storage_class: (value) => ({ storage_class: value }),
  chunk_delimiter: (value) => ({ chunk_delimiter: value }),
};

/** Parses an S3 URL. Throws UsageError for a missing bucket name or an unknown parameter. */
export function readS3Address(address: string): S3Address {
  if (/^inmemory:/i.test(address)) {
    return { options: { s3: address.toLowerCase() }, prefix: "", name: "inmemory" };
  }
  // A URL with credentials is in Loki's form, whose host is a region or endpoint. In any other URL,
  // the host is the bucket.
  if (/^s3:\/\/[^?]*@/i.test(address)) {
    return { options: { s3: address }, prefix: "", name: address.replace(/\/\/.*@/, "//") };
  }
  const { bucket, prefix, parameters } = parseBucketAddress(address, Object.keys(PARAMETERS));
  // With a custom endpoint, default to path-style URLs, since it rarely has a DNS name for each
  // bucket.
  let options: S3Options = { bucketnames: bucket, s3forcepathstyle: parameters.has("endpoint") };
  for (const [name, value] of parameters) options = { ...options, ...PARAMETERS[name]!(value) };
  return { options, prefix, name: `s3://${bucket}/${prefix}` };
}

function isTrue(value: string): boolean {
  return value === "true" || value === "1" || value === "";
}
