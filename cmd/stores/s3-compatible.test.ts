/**
 * Tests that the settings for the object stores of Baidu (BOS), Alibaba (OSS) and IBM (COS)
 * translate to the right S3 settings, since lokits reaches all three through their S3-compatible
 * APIs.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readS3Settings, type S3Options } from "../../core/storage/objstore/s3-settings.ts";
import { bosOptions, cosOptions, ossOptions } from "./s3-compatible.ts";

const KEYS = { access_key_id: "id", secret_access_key: "secret" };

/** Checks the endpoint, buckets, region and path style. */
function assertS3Settings(options: S3Options, expected: object): void {
  const { endpoint, buckets, region, pathStyle, keys } = readS3Settings(options);
  assert.deepEqual({ endpoint, bucket: buckets.join(), region, pathStyle }, expected);
  assert.equal(keys?.accessKeyId, "id");
}

test("bos, cos and alibabacloud settings map to their S3 endpoints", () => {
  const settingsReader = (block: Record<string, string | boolean>) => (key: string) =>
    ({ ...KEYS, ...block })[key];
  assertS3Settings(bosOptions(settingsReader({ bucket_name: "b", endpoint: "bj.bcebos.com" })), {
    endpoint: "https://s3.bj.bcebos.com",
    bucket: "b",
    region: "bj",
    pathStyle: true,
  });
  assertS3Settings(
    ossOptions(settingsReader({ bucket: "b", endpoint: "oss-cn-hangzhou.aliyuncs.com" })),
    {
      endpoint: "https://oss-cn-hangzhou.aliyuncs.com",
      bucket: "b",
      region: "oss-cn-hangzhou",
      pathStyle: false,
    },
  );
  const ibm = "s3.eu-de.cloud-object-storage.appdomain.cloud";
  assertS3Settings(
    cosOptions(
      settingsReader({ bucketnames: "b", endpoint: ibm, region: "eu-de", forcepathstyle: true }),
    ),
    { endpoint: `https://${ibm}`, bucket: "b", region: "eu-de", pathStyle: true },
  );
});
