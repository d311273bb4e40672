/** Tests how the ruler's rule storage is configured, and what happens if there is none. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { Config } from "../../../core/config/config.ts";
import type { Value } from "../../../core/config/value.ts";
import { hasRules } from "../../../core/server/roles/ruler.ts";
import { MockS3 } from "../../../scripts/integration/mock-s3.ts";
import { TEST_KEYS } from "../../../scripts/integration/s3-service.ts";
import { ruleStorageOpener } from "./rule-storage.ts";
import { dropRulerWithoutStorage } from "./ruler-features.ts";

function createConfig(keys: Record<string, Value>): Config {
  return new Config([new Map(Object.entries(keys))]);
}

test("without rule storage other roles start without the ruler, and the ruler alone fails", () => {
  // Local storage without a directory counts as no storage.
  const config = createConfig({ "ruler.storage.type": "local" });
  assert.deepEqual(dropRulerWithoutStorage(["querier", "ruler"], config), ["querier"]);
  assert.throws(() => dropRulerWithoutStorage(["ruler"], config), /needs rule storage/);
});

test("Loki 3's ruler_storage block selects the bucket and the key prefix", async () => {
  const s3Server = await new MockS3("S3").listen();
  try {
    await s3Server.makeBucket("newer");
    const keys = {
      access_key_id: TEST_KEYS.accessKeyId,
      secret_access_key: TEST_KEYS.secretAccessKey,
    };
    const s3 = {
      ...keys,
      endpoint: new URL(s3Server.endpoint).host,
      insecure: true,
      region: "us-east-1",
      bucket_name: "newer",
    };
    const ruler_storage = { backend: "s3", storage_prefix: "loki", s3 };
    const config = createConfig({ "storage_config.use_thanos_objstore": true, ruler_storage });
    const openStorage = ruleStorageOpener(config)!;
    const storage = await openStorage({});
    const { signal } = new AbortController();
    assert.ok("objects" in storage && !(await hasRules(storage, signal)));
    // The key is `rules/<tenant>/<namespace>/<group>`, with the last two in base64. The content is
    // never read.
    await storage.objects.put("rules/t/YQ==/YQ==", Uint8Array.of(1));
    assert.ok(await hasRules(storage, signal));
    assert.match(await (await fetch(`${s3Server.endpoint}/newer`)).text(), /<Key>loki\/rules\/t\//);
  } finally {
    await s3Server.close();
  }
});
