/** Configurations of stores that are asked by their S3 API. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readS3Settings, type S3Options } from "../../core/storage/objstore/s3-settings.ts";
import { bosOptions, cosOptions, ossOptions } from "./s3-doors.ts";

const KEYS = { access_key_id: "id", secret_access_key: "secret" };

/** Where requests go: endpoint, buckets, region, whether the bucket is in the path. */
function f(options: S3Options, want: readonly unknown[]): void {
  const { endpoint, buckets, region, pathStyle, keys } = readS3Settings(options);
  assert.deepEqual([endpoint, buckets.join(), region, pathStyle], want);
  assert.equal(keys?.accessKeyId, "id");
}

test("bos, cos and alibabacloud are asked where their S3 API is", () => {
  const read = (block: Record<string, string | boolean>) => (key: string) =>
    ({ ...KEYS, ...block })[key];
  f(bosOptions(read({ bucket_name: "b", endpoint: "bj.bcebos.com" })), [
    ...["https://s3.bj.bcebos.com", "b", "bj", true],
  ]);
  f(ossOptions(read({ bucket: "b", endpoint: "oss-cn-hangzhou.aliyuncs.com" })), [
    ...["https://oss-cn-hangzhou.aliyuncs.com", "b", "oss-cn-hangzhou", false],
  ]);
  const ibm = "s3.eu-de.cloud-object-storage.appdomain.cloud";
  f(cosOptions(read({ bucketnames: "b", endpoint: ibm, region: "eu-de", forcepathstyle: true })), [
    ...[`https://${ibm}`, "b", "eu-de", true],
  ]);
});
