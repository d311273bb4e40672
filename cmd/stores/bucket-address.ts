/** Addresses of buckets on the command line: `gs://bucket/prefix?name=value`. */
import { UsageError } from "../terminal/flags.ts";

export interface BucketAddress {
  readonly bucket: string;
  /** "" or ending in "/". */
  readonly prefix: string;
  readonly parameters: URLSearchParams;
}

/** Throws UsageError for one without a bucket, and for parameters that are not among these. */
export function bucketAddress(address: string, known: readonly string[]): BucketAddress {
  const [, scheme = "", bucket = "", path = "", query = ""] =
    address.match(/^(\w+):\/\/([^/?]*)\/?([^?]*)\??(.*)$/) ?? [];
  if (bucket === "")
    throw new UsageError(`--store names no bucket, want ${scheme}://bucket/prefix`);
  const parameters = new URLSearchParams(query);
  for (const name of parameters.keys()) {
    if (known.includes(name)) continue;
    throw new UsageError(`--store has the parameter "${name}", want one of: ${known.join(", ")}`);
  }
  const names = path.split("/").filter((name) => name !== "");
  return { bucket, prefix: names.map((name) => `${name}/`).join(""), parameters };
}
