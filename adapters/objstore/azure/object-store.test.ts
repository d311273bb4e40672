/** Tests the Azure Blob Storage client against the Azurite emulator. */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { readAzureSettings } from "../../../core/storage/objstore/azure-settings.ts";
import { openConfiguredStore } from "../../../scripts/integration/configured-store.ts";
import { startEmulator } from "../../../scripts/integration/emulator.ts";
import { freePort } from "../../../scripts/integration/free-port.ts";
import { remoteStoreTests, systemDeps } from "../../../scripts/integration/remote-store-tests.ts";
import { startTokenServer } from "../../../scripts/integration/token-server.ts";
import { NO_TOKEN } from "../token.ts";
import { makeAzureStore } from "./object-store.ts";
import { signWithAccountKey } from "./sign.ts";

/** Azurite's fixed, publicly documented account name and key. */
const ACCOUNT = "devstoreaccount1";
const KEY =
  "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw==";
const port = await freePort();
const server = await startEmulator(
  "azurite/node_modules/azurite/dist/src/blob/main.js",
  [
    ...["--blobHost", "127.0.0.1", "--blobPort", String(port)],
    ...["--inMemoryPersistence", "--silent", "--disableTelemetry", "--skipApiVersionCheck"],
  ],
  `http://127.0.0.1:${port}`,
);

if (server === undefined) {
  test("Azure Blob Storage", { skip: "Azurite is not installed (.ci/run does it)" });
} else {
  const { endpoint } = server;
  after(() => server.close());
  const createSettings = (container: string, baseUrl: string, credential = `AccountKey=${KEY}`) =>
    readAzureSettings({
      container_name: container,
      connection_string: `AccountName=${ACCOUNT};BlobEndpoint=${baseUrl}/${ACCOUNT};${credential}`,
    });
  let count = 0;
  const newBucket = async () => {
    const name = `container-${count++}`;
    await makeContainer(endpoint, name);
    return name;
  };
  remoteStoreTests({
    title: "azure on Azurite",
    endpoint,
    newBucket,
    open: (container, { endpoint: baseUrl = endpoint, retrySettings, deps = systemDeps } = {}) => {
      const settings = { ...createSettings(container, baseUrl), ...retrySettings };
      return makeAzureStore(settings, { ...deps, tokens: NO_TOKEN });
    },
    isObject: (path) => !path.includes("comp=list"),
  });

  for (const prefix of ["", "eu/prod/"])
    test(`azure on Azurite: chunks below "${prefix}" get the same blob names as in Loki`, async () => {
      const name = await newBucket();
      const azure = {
        container_name: name,
        connection_string: `AccountName=${ACCOUNT};BlobEndpoint=${endpoint}/${ACCOUNT};AccountKey=${KEY}`,
      };
      const store = await openConfiguredStore("azure", { azure, object_prefix: prefix });
      // The first two are chunk keys, in the new and the old format. Only in those do colons become
      // hyphens.
      const keys = [
        "fake/c3a8d9abf646ef12/18bcfe56800:18bcfe56be8:bfe03d54",
        "fake/c3a8d9abf646ef12:18bcfe56800:18bcfe56be8:bfe03d54",
        "other:name",
      ];
      for (const key of keys) await store.put(key, new Uint8Array(3));
      assert.deepEqual(
        (await Array.fromAsync(store.list(""), ({ key }) => key)).sort(),
        keys.sort(),
      );
      const xml = await (
        await sendSigned(endpoint, "GET", `/${name}?restype=container&comp=list`)
      ).text();
      assert.deepEqual(
        [...xml.matchAll(/<Name>([^<]*)</g)].map(([, blob]) => blob).sort(),
        [
          "fake/c3a8d9abf646ef12-18bcfe56800-18bcfe56be8-bfe03d54",
          "fake/c3a8d9abf646ef12/18bcfe56800-18bcfe56be8-bfe03d54",
          "other:name",
        ].map((key) => prefix + key),
      );
    });
}

test("azure: listings omit the directories of a hierarchical namespace", async () => {
  const blob = (name: string, type: string) =>
    `<Blob><Name>${name}</Name><Properties><ResourceType>${type}</ResourceType><Content-Length>0</Content-Length></Properties></Blob>`;
  const xml = `<EnumerationResults>${blob("a", "directory")}${blob("a/b", "file")}</EnumerationResults>`;
  await using service = await startTokenServer(() => new Response(xml));
  const azure = {
    connection_string: `AccountName=a;BlobEndpoint=${service.url};AccountKey=${KEY}`,
  };
  const store = await openConfiguredStore("azure", { azure });
  assert.deepEqual(await Array.fromAsync(store.list("")), [{ key: "a/b", size: 0 }]);
});

async function makeContainer(endpoint: string, name: string): Promise<void> {
  const response = await sendSigned(endpoint, "PUT", `/${name}?restype=container`);
  if (!response.ok)
    throw new Error(`no container: status ${response.status} ${await response.text()}`);
}

async function sendSigned(endpoint: string, method: string, path: string): Promise<Response> {
  const url = new URL(`${endpoint}/${ACCOUNT}${path}`);
  const headers = { "x-ms-version": "2021-08-06", "x-ms-date": new Date().toUTCString() };
  const authorization = signWithAccountKey(ACCOUNT, KEY, { method, url, headers, size: 0 });
  return await fetch(url, { method, headers: { ...headers, authorization } });
}
