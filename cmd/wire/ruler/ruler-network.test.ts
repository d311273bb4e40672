/** From the configuration to requests that servers of this test get. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { TestCertificates, WITHOUT_OPENSSL } from "../../../adapters/bun/testing/certificates.ts";
import { deliver } from "../../../core/ruler/send/endpoint.ts";
import { tenantRuling } from "../../../core/ruler/settings.ts";
import { configOf } from "../../../fixtures/ruler/world.ts";
import { withHook } from "../../rules/testing/peers.ts";
import { inFolder } from "../../testing/process.ts";
import { rulerNetwork } from "./ruler-network.ts";

/** To the one target that the block names. */
async function post(ruler: object) {
  const { alertTargets, writeTargets } = tenantRuling(
    (
      await configOf({
        alertmanager_url: "",
        remote_write: {},
        notification_timeout: "1m",
        ...ruler,
      })
    ).config,
  );
  const posted = { headers: {}, body: Uint8Array.of(1), signal: new AbortController().signal };
  return await deliver([...alertTargets, ...writeTargets][0]!.endpoint, posted, rulerNetwork());
}

test("each way to sign in becomes its header", () =>
  inFolder((folder) =>
    withHook(async ({ url, requests }) => {
      writeFileSync(join(folder, "token"), "filed\n");
      const written = (client: object) => ({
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
        [written({ basic_auth: { username: 123, password: "p" } }), `Basic ${btoa("123:p")}`],
        [
          written({ sigv4: { region: "eu-west-1", access_key: "K", secret_key: "s" } }),
          "AWS4-HMAC-SHA256 Credential=K/",
        ],
      ] as const) {
        assert.equal(await post(ruler), undefined);
        assert.equal(requests.at(-1)!.headers["authorization"]?.slice(0, header.length), header);
      }
    }),
  ));

test("a redirect is not followed, nor tried again", () =>
  withHook(async ({ url, requests }) => {
    assert.deepEqual(await post({ webhook_url: `${url}/moved` }), {
      status: 307,
      text: "bad response status 307: redirects are not followed",
      mayPass: false,
    });
    assert.equal(requests.length, 1);
  }));

test(
  "TLS trusts the authority that is named, and shows the certificate",
  { skip: WITHOUT_OPENSSL },
  () =>
    inFolder(async (folder) => {
      const made = new TestCertificates(folder);
      made.authority("ca");
      made.issue("both", "ca");
      const { cert, key } = made.pair("both");
      const files = Object.entries({ cert, key, ca: made.pair("ca").cert }).map(([name, text]) => {
        writeFileSync(join(folder, name), text);
        return [`tls_${name}_path`, join(folder, name)];
      });
      const server = createServer(
        { cert, key, ca: made.pair("ca").cert, requestCert: true, rejectUnauthorized: true },
        (_, response) => response.end(),
      );
      await new Promise<void>((listening) => server.listen(0, "127.0.0.1", listening));
      const alertmanager_url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
      const isTaken = async (keys: string[][]) =>
        (await post({ alertmanager_url, alertmanager_client: Object.fromEntries(keys) })) ===
        undefined;
      try {
        assert.deepEqual(
          [await isTaken(files.slice(0, 2)), await isTaken(files.slice(2)), await isTaken(files)],
          [false, false, true],
        );
      } finally {
        server.close();
        server.closeAllConnections();
      }
    }),
);
