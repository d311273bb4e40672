/** Tests the settings of providers that are accessed through their S3 API. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readS3Settings, type S3Options } from "../../core/storage/objstore/s3-settings.ts";
import { bosOptions, cosOptions, ossOptions } from "./s3-compatible.ts";

const KEYS = { access_key_id: "id", secret_access_key: "secret" };

/** Checks the endpoint, buckets, region and path style. */
function assertTarget(options: S3Options, want: readonly unknown[]): void {
  const { endpoint, buckets, region, pathStyle, keys } = readS3Settings(options);
  assert.deepEqual([endpoint, buckets.join(), region, pathStyle], want);
  assert.equal(keys?.accessKeyId, "id");
}

test("bos, cos and alibabacloud settings map to their S3 endpoints", () => {
  const read = (block: Record<string, string | boolean>) => (key: string) =>
    ({ ...KEYS, ...block })[key];
  assertTarget(bosOptions(read({ bucket_name: "b", endpoint: "bj.bcebos.com" })), [
    ...["https://s3.bj.bcebos.com", "b", "bj", true],
  ]);
  assertTarget(ossOptions(read({ bucket: "b", endpoint: "oss-cn-hangzhou.aliyuncs.com" })), [
    ...["https://oss-cn-hangzhou.aliyuncs.com", "b", "oss-cn-hangzhou", false],
  ]);
  const ibm = "s3.eu-de.cloud-object-storage.appdomain.cloud";
  assertTarget(
    cosOptions(read({ bucketnames: "b", endpoint: ibm, region: "eu-de", forcepathstyle: true })),
    [...[`https://${ibm}`, "b", "eu-de", true]],
  );
});
