/** Tests the requests that a ruler configuration sends to mock receivers. */

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import {
  TestCertificates,
  WITHOUT_OPENSSL,
} from "../../../adapters/runtime/bun/testing/certificates.ts";
import { deliver } from "../../../core/ruler/send/endpoint.ts";
import { readTenantSettings } from "../../../core/ruler/settings.ts";
import { loadRulerConfig } from "../../../fixtures/ruler/harness.ts";
import { isolateAwsEnvironment } from "../../../scripts/integration/aws-environment.ts";
import { startTokenServer, stsResponse } from "../../../scripts/integration/token-server.ts";
import { withWebhook } from "../../cli/rules/testing/services.ts";
import { HttpClient } from "../../platform/http-client.ts";
import { inFolder } from "../../testing/process.ts";
import { checkRuler } from "./ruler-check.ts";
import { rulerNetwork } from "./ruler-network.ts";

/**
 * Loads the given `ruler` block, which must configure one receiver, and posts to that receiver.
 * Returns the failure, or undefined on success.
 */
async function postToReceiver(ruler: object) {
  const defaults = { alertmanager_url: "", remote_write: {}, notification_timeout: "1m" };
  const { config } = await loadRulerConfig({ ...defaults, ...ruler });
  const { alertTargets, writeTargets } = readTenantSettings(config);
  const request = { headers: {}, body: Uint8Array.of(1), signal: new AbortController().signal };
  return await deliver([...alertTargets, ...writeTargets][0]!.endpoint, request, rulerNetwork());
}

test("each authentication method sets its Authorization header", () =>
  inFolder((folder) =>
    withWebhook(async ({ url, requests }) => {
      writeFileSync(join(folder, "token"), "filed\n");
      const remoteWriteWith = (client: object) => ({
        remote_write: { enabled: true, client: { url, ...client } },
      });
      for (const [ruler, header] of [
        [{ alertmanager_url: url.replace("//", "//u:p%40+@") }, `Basic ${btoa("u:p@+")}`],
        [
          {
            alertmanager_url: url,
            alertmanager_client: { basic_auth_username: "a", basic_auth_password: "b" },
          },
          `Basic ${btoa("a:b")}`,
        ],
        [
          {
            alertmanager_url: url,
            alertmanager_client: { credentials_file: join(folder, "token") },
          },
          "Bearer filed",
        ],
        [
          remoteWriteWith({ basic_auth: { username: 123, password: "p" } }),
          `Basic ${btoa("123:p")}`,
        ],
        [
          remoteWriteWith({ sigv4: { region: "eu-west-1", access_key: "K", secret_key: "s" } }),
          "AWS4-HMAC-SHA256 Credential=K/",
        ],
      ] as const) {
        assert.equal(await postToReceiver(ruler), undefined);
        assert.equal(requests.at(-1)!.headers["authorization"]?.slice(0, header.length), header);
      }
    }),
  ));

test("a redirect is neither followed nor retried", () =>
  withWebhook(async ({ url, requests }) => {
    // The mock webhook answers `/moved` with a redirect.
    assert.deepEqual(await postToReceiver({ webhook_url: `${url}/moved` }), {
      status: 307,
      text: "bad response status 307: redirects are not followed",
      isRetryable: false,
    });
    assert.equal(requests.length, 1);
  }));

test(
  "TLS trusts the configured CA and presents the client certificate",
  { skip: WITHOUT_OPENSSL },
  () =>
    inFolder(async (folder) => {
      const certificates = new TestCertificates(folder);
      certificates.createAuthority("ca");
      // The server and the client both use this certificate.
      certificates.issue("both", "ca");
      const { cert, key } = certificates.readKeyPair("both");
      const writePem = (name: string, text: string) => {
        writeFileSync(join(folder, name), text);
        return join(folder, name);
      };
      const clientCertificate = {
        tls_cert_path: writePem("cert", cert),
        tls_key_path: writePem("key", key),
      };
      const trustedCa = { tls_ca_path: writePem("ca", certificates.readKeyPair("ca").cert) };
      const server = createServer(
        {
          cert,
          key,
          ca: certificates.readKeyPair("ca").cert,
          requestCert: true,
          rejectUnauthorized: true,
        },
        (_, response) => response.end(),
      );
      await new Promise<void>((listening) => server.listen(0, "127.0.0.1", listening));
      const alertmanager_url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
      const isAccepted = async (tlsSettings: object) =>
        (await postToReceiver({
          alertmanager_url,
          alertmanager_client: tlsSettings,
        })) === undefined;
      try {
        assert.equal(await isAccepted(clientCertificate), false);
        assert.equal(await isAccepted(trustedCa), false);
        assert.equal(await isAccepted({ ...clientCertificate, ...trustedCa }), true);
      } finally {
        server.close();
        server.closeAllConnections();
      }
    }),
);

const postRemoteWrite = (client: object) =>
  postToReceiver({ remote_write: { enabled: true, client } });

test("sigv4 signs with the keys of the default chain or of a role, in the region of the environment", async () => {
  // One mock acts as STS, as the container credentials endpoint and as the receiver. The access key
  // ID in a signature shows where the keys came from.
  await using server = await startTokenServer(({ fields }) =>
    fields["Action"] === "AssumeRole"
      ? stsResponse("AssumeRole", "ROLE")
      : {
          AccessKeyId: "POD",
          SecretAccessKey: "s",
          Token: "t",
          Expiration: "2999-01-01T00:00:00Z",
        },
  );
  const { url, requests } = server;
  const restore = isolateAwsEnvironment();
  Object.assign(process.env, {
    AWS_REGION: "eu-west-3",
    AWS_CONTAINER_CREDENTIALS_FULL_URI: url,
    AWS_ENDPOINT_URL_STS: url,
  });
  try {
    for (const [sigv4, credential] of [
      [{}, /=POD.\d+.eu-west-3.aps/],
      [{ access_key: "KEY", secret_key: "s" }, /=KEY.\d+.eu-west-3.aps/],
      [{ region: "us-west-2", role_arn: "arn:aws:iam::1:role/r" }, /=ROLE.\d+.us-west-2.aps/],
    ] as const) {
      assert.equal(await postRemoteWrite({ url, sigv4 }), undefined);
      assert.match(String(requests.at(-1)!.headers["authorization"]), credential);
    }
  } finally {
    restore();
  }
});

test("azuread gets an Azure Monitor token with each credential type", async () => {
  await using server = await startTokenServer(() => ({ access_token: "t" }));
  const { url, requests } = server;
  const variables = ["AZURE_POD_IDENTITY_AUTHORITY_HOST", "AZURE_AUTHORITY_HOST"];
  for (const name of variables) process.env[name] = url;
  const identity = { client_id: "c", tenant_id: "t" };
  try {
    for (const [azuread, expectedRequest] of [
      [{ managed_identity: { client_id: "" } }, /^.metadata.*monitor.azure.com/],
      [{ sdk: {} }, /monitor.azure.com/],
      [
        { cloud: "AzureChina", oauth: { ...identity, client_secret: "s" } },
        /monitor.azure.cn.*client_secret=s/,
      ],
      [
        // Any readable file will do as the token, so this test file is used.
        { workload_identity: { ...identity, token_file_path: import.meta.filename } },
        /^.t.oauth2.*client_assertion=/,
      ],
    ] as const) {
      assert.equal(await postRemoteWrite({ url, azuread }), undefined);
      // The default credentials first probe the metadata service.
      if ("sdk" in azuread) assert.equal(requests.shift()!.headers["metadata"], undefined);
      const [token, written] = requests.splice(0);
      assert.match(token!.path + token!.body, expectedRequest);
      assert.equal(written!.headers["authorization"], "Bearer t");
    }
  } finally {
    for (const name of variables) delete process.env[name];
  }
});

test("http_headers are sent", () =>
  inFolder(async (folder) => {
    await using server = await startTokenServer(() => ({}));
    writeFileSync(join(folder, "key"), "c\n");
    await postRemoteWrite({
      url: server.url,
      http_headers: { "X-Key": { values: ["a"], secrets: ["b"], files: [join(folder, "key")] } },
    });
    assert.equal(server.requests[0]!.headers["x-key"], "a, b, c");
  }));

test("oauth2 falls back to sending the client secret in the form body, keeps doing so, and replaces a rejected token", async () => {
  let issued = 0;
  // The mock issues the tokens t1, t2 and so on, but only for a secret in the form body. As the
  // receiver, it accepts only t2.
  await using server = await startTokenServer(({ fields, headers }) => {
    if (fields["client_secret"] === "s") return { access_token: `t${++issued}` };
    return new Response("", { status: headers["authorization"] === "Bearer t2" ? 200 : 401 });
  });
  const client = new HttpClient({
    "oauth2.client_id": "c",
    "oauth2.client_secret": "s",
    "oauth2.token_url": `${server.url}/token`,
  });
  for (const status of [401, 200, 200])
    assert.equal((await client.fetch(server.url, {})).status, status);
  // The first fetch needs two attempts to get t1, which is rejected. The second gets t2 in one
  // attempt, and the third reuses it.
  assert.equal(server.requests.map(({ path }) => path).join(" "), "/token /token / /token / /");
});

test("unsupported or ineffective remote write client settings are reported at startup", () =>
  inFolder(async (directory) => {
    // The tenant "fake" gets a rule file, because without rules an invalid setting is only a
    // warning.
    mkdirSync(join(directory, "fake"));
    writeFileSync(join(directory, "fake/rules.yaml"), "groups: []");
    const check = async (client: object) => {
      const remote_write = { enabled: true, client: { url: "http://127.0.0.1:1", ...client } };
      const storage = { type: "local", local: { directory } };
      return await checkRuler((await loadRulerConfig({ remote_write, storage })).config);
    };
    await assert.rejects(
      check({ basic_aut: { username: "u" } }),
      /did you mean basic_auth.username/,
    );
    await assert.rejects(check({ google_iam: {} }), /google_iam is unknown or not supported/);
    await assert.rejects(check({ azuread: {} }), /exactly one of/);
    await assert.rejects(
      check({ oauth2: { client_secret: "s" } }),
      /needs client_id and token_url/,
    );
    await assert.rejects(check({ sigv4: {}, bearer_token: "t" }), /at most one of/);
    await assert.rejects(check({ tls_config: { min_version: "TLS13" } }), /TLS13 is not supported/);
    assert.match(
      String(await check({ tls_config: { min_version: "TLS12" } })),
      /min_version has no effect/,
    );
    assert.deepEqual(
      await check({ sigv4: null, basic_auth: null, queue_config: { capacity: 1 } }),
      [],
    );
  }));
