/**
 * End-to-end tests of TLS: tenant permissions by client certificate, and reloading of certificates.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { copyFileSync, cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { connect } from "node:tls";
import {
  hasOpenssl,
  TestCertificates,
  WITHOUT_OPENSSL,
} from "../../adapters/runtime/bun/testing/certificates.ts";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { freePorts } from "../../scripts/integration/free-port.ts";
import {
  basic,
  bearer,
  readFirstTailFrame,
  sendPush,
  sendQuery,
  sendRequest,
  withServer,
} from "../testing/auth-server.ts";
import type { RunningServer } from "../testing/process.ts";

const PASSWORD = "correct horse";
const buildTlsConfig = (clientAuthType: string, extraSettings = "") =>
  `http_listen_address: 127.0.0.1, http_tls_config: {cert_file: server.pem, key_file: server.key, client_ca_file: ca.pem, client_auth_type: ${clientAuthType}}${extraSettings}`;

/**
 * Holds the certificates for all tests. Two of them claim to be anna but are invalid: "forged" is
 * signed by a foreign CA, and "expired" is past its end date.
 */
const certificateDir = mkdtempSync(join(tmpdir(), "lokits-tls-"));
after(() => rmSync(certificateDir, { recursive: true, force: true }));
if (hasOpenssl) {
  const certificates = new TestCertificates(certificateDir);
  for (const name of ["ca", "foreign"]) certificates.createAuthority(name);
  for (const name of ["server", "server2", "anna", "bert", "carl", "root"])
    certificates.issue(name, "ca");
  certificates.issue("forged", "foreign", { subject: "/CN=anna" });
  certificates.issue("expired", "ca", { subject: "/CN=anna", days: -1 });
}
const copyCertificates = (cwd: string) => cpSync(certificateDir, cwd, { recursive: true });

interface Fixture {
  readonly server: RunningServer;
  readonly cwd: string;
  readonly certificates: TestCertificates;
  /** Returns client TLS options with the named certificate, or with none. */
  readonly clientTls: (name?: string) => object;
}

/**
 * Runs a TLS server. `serverYaml` extends its `server` block, and `extraYaml` its whole
 * configuration.
 */
async function withTlsServer(
  {
    clientAuthType = "RequireAndVerifyClientCert",
    serverYaml = "",
    extraYaml,
  }: { clientAuthType?: string; serverYaml?: string; extraYaml: string },
  run: (fixture: Fixture) => Promise<void>,
): Promise<void> {
  await withServer(
    { server: buildTlsConfig(clientAuthType, serverYaml), extraYaml, prepare: copyCertificates },
    async (server, cwd) => {
      const certificates = new TestCertificates(cwd);
      const clientTls = (name?: string) => ({
        ca: certificates.text("ca.pem"),
        ...(name === undefined ? {} : certificates.readKeyPair(name)),
      });
      await run({ server, cwd, certificates, clientTls });
    },
  );
}

const tlsTest = (name: string, run: () => Promise<void>) =>
  test(name, { skip: WITHOUT_OPENSSL }, run);

const hashPassword = (password: string) =>
  Bun.password.hash(password, { algorithm: "bcrypt", cost: 4 });

tlsTest(
  "each certificate can access only its own tenant, and an unknown one has no access",
  async () => {
    const extraYaml = `querier: {multi_tenant_queries_enabled: true}
auth:
  users: [{name: dora, password_hash: '${await hashPassword(PASSWORD)}', read: [one]}]
  certificates:
    - {name: anna, common_name: anna, read: [one], write: [one]}
    - {name: bert, alt_name: 'URI:spiffe://x/bert', read: [two, three], write: [two], default_tenant: two}
    - {name: root, common_name: root, admin: ['*']}
`;
    await withTlsServer(
      { extraYaml },
      async ({ server: { url, log }, clientTls, certificates }) => {
        const anna = { tls: clientTls("anna") };
        const bert = { tls: clientTls("bert") };
        // The CA signed carl's certificate, but `auth.certificates` does not list it.
        const carl = { tls: clientTls("carl") };
        assert.equal((await sendPush(url, "line of anna", anna)).status, 204);
        assert.equal((await sendPush(url, "line of bert", bert)).status, 204);
        assert.match((await sendQuery(url, anna)).text, /line of anna/);
        assert.match((await sendQuery(url, bert)).text, /line of bert/);
        for (const [client, forbiddenTenant] of [
          [anna, "two"],
          [bert, "one"],
          [anna, "one|two"],
          [bert, "two|one"],
        ] as const) {
          const response = await sendQuery(url, { ...client, tenant: forbiddenTenant });
          assert.equal(response.status, 403, forbiddenTenant);
          assert.equal(
            response.text,
            "these credentials may not read the tenant of this request\n",
          );
          assert.equal(
            (await sendPush(url, "x", { ...client, tenant: forbiddenTenant })).status,
            403,
          );
        }
        // bert may read "three" but not write to it.
        assert.match((await sendQuery(url, { ...bert, tenant: "two|three" })).text, /line of bert/);
        assert.equal((await sendPush(url, "x", { ...bert, tenant: "three" })).status, 403);

        for (const pending of [
          sendQuery(url, carl),
          sendPush(url, "x", carl),
          sendQuery(url, { ...carl, tenant: "one" }),
        ]) {
          const { status, text } = await pending;
          assert.equal(status, 403);
          assert.equal(
            text,
            "the client certificate of this connection is none of those that auth.certificates lists\n",
          );
        }
        await until("the rejection is logged", () =>
          /sign-in refused.*kind=certificate common_name=carl sha256=[\da-f]{64}/.test(log()),
        );
        // An invalid or missing certificate already fails the handshake.
        for (const name of ["forged", "expired"]) {
          await assert.rejects(
            sendQuery(url, { tls: { ...clientTls(name), ca: certificates.text("ca.pem") } }),
            name,
          );
        }
        await assert.rejects(sendQuery(url, { tls: clientTls() }));
        await until("the handshake failure is logged", () =>
          log().includes("TLS handshake refused"),
        );
        assert.match(
          log(),
          /level=warn .*msg="TLS handshake refused" peer=127.0.0.1 why="unable to verify the first/,
        );
        const { text: metrics } = await sendRequest(`${url}/metrics`, anna);
        for (const code of ["UNABLE_TO_VERIFY_LEAF_SIGNATURE", "CERT_HAS_EXPIRED"]) {
          assert.match(
            metrics,
            new RegExp(`lokits_tls_handshake_failures_total{code="${code}"} 1`),
          );
        }

        // An Authorization header takes precedence over the certificate, even if its password is
        // wrong.
        const dora = basic("dora", PASSWORD);
        assert.match((await sendQuery(url, { ...carl, authorization: dora })).text, /line of anna/);
        assert.equal(
          (await sendQuery(url, { ...anna, authorization: basic("dora", "x") })).status,
          401,
        );

        // Tails follow the same rules. /metrics needs no permission, and /flush needs the admin one.
        assert.match(await readFirstTailFrame(url, anna), /line of anna/);
        assert.equal(await readFirstTailFrame(url, { ...anna, tenant: "two" }), "closed");
        assert.equal(await readFirstTailFrame(url, carl), "closed");

        assert.equal((await sendRequest(`${url}/metrics`, carl)).status, 200);
        const flush = { method: "POST" };
        assert.equal((await sendRequest(`${url}/flush`, { ...flush, ...anna })).status, 403);
        assert.equal(
          (await sendRequest(`${url}/flush`, { ...flush, tls: clientTls("root") })).status,
          204,
        );
      },
    );
  },
);

tlsTest(
  "when certificates are optional, a client without one can use other credentials",
  async () => {
    const extraYaml = `auth:
  users: [{name: dora, password_hash: '${await hashPassword(PASSWORD)}', read: [one]}]
  certificates: [{common_name: anna, read: [one], write: [one]}]
`;
    await withTlsServer(
      { clientAuthType: "VerifyClientCertIfGiven", extraYaml },
      async ({ server: { url }, clientTls }) => {
        assert.equal((await sendPush(url, "line of anna", { tls: clientTls("anna") })).status, 204);
        const authorization = basic("dora", PASSWORD);
        assert.match(
          (await sendQuery(url, { tls: clientTls(), authorization })).text,
          /line of anna/,
        );
        assert.equal((await sendQuery(url, { tls: clientTls() })).status, 401);
        await assert.rejects(sendQuery(url, { tls: clientTls("forged") }));
      },
    );
  },
);

tlsTest(
  "auth.client_certificate applies to any certificate signed by the CA, unless auth.certificates lists that certificate",
  async () => {
    const extraYaml = `auth:
  certificates: [{common_name: anna, read: [one]}]
  client_certificate: {read: [two]}
`;
    await withTlsServer({ extraYaml }, async ({ server: { url }, clientTls }) => {
      assert.equal((await sendQuery(url, { tls: clientTls("carl") })).status, 200);
      assert.equal((await sendQuery(url, { tls: clientTls("carl"), tenant: "one" })).status, 403);
      assert.equal((await sendQuery(url, { tls: clientTls("anna"), tenant: "one" })).status, 200);
      assert.equal((await sendQuery(url, { tls: clientTls("anna"), tenant: "two" })).status, 403);
    });
  },
);

tlsTest(
  "without authentication, the listener still requires TLS and enforces tls_min_version",
  async () => {
    const serverYaml = ", tls_min_version: VersionTLS13";
    await withTlsServer(
      { clientAuthType: "NoClientCert", serverYaml, extraYaml: "auth_enabled: false\n" },
      async ({ server: { url }, clientTls, certificates }) => {
        assert.match(url, /^https:/);
        assert.equal((await sendQuery(url, { tls: clientTls() })).status, 200);
        // This client does not trust the test CA.
        await assert.rejects(sendQuery(url));
        await assert.rejects(sendQuery(url.replace("https", "http")));
        // The error must come from the server, not from openssl itself.
        const line = ["s_client", "-connect", new URL(url).host, "-tls1_2", "-brief"];
        assert.throws(() => certificates.openssl(...line), /protocol version|tlsv1 alert/);
      },
    );
  },
);

/** Returns the common name of the server's certificate. */
async function fetchCommonName(url: string): Promise<unknown> {
  const { hostname: host, port } = new URL(url);
  const socket = connect({ host, port: Number(port), rejectUnauthorized: false });
  await new Promise((resolve) => socket.once("secureConnect", resolve));
  const name = socket.getPeerCertificate().subject.CN;
  socket.destroy();
  return name;
}

tlsTest(
  "certificate and credential files are reloaded at runtime, and an invalid file leaves the previous values in effect",
  async () => {
    const token = (text: string) => text.repeat(20);
    const extraYaml = `auth:
  users: [{name: dora, password_hash_file: dora.hash, read: [one]}]
  tokens: [{token_file: agent.token, write: [one]}]
`;
    const prepare = async (cwd: string) => {
      copyCertificates(cwd);
      writeFileSync(join(cwd, "dora.hash"), await hashPassword("first"));
      writeFileSync(join(cwd, "agent.token"), token("a"));
    };
    const server = `${buildTlsConfig("NoClientCert")}, files_reload_period: 50ms`;
    await withServer({ server, extraYaml, prepare }, async ({ url, log }, cwd) => {
      const tls = { ca: new TestCertificates(cwd).text("ca.pem") };
      const copy = (from: string, to: string) => copyFileSync(join(cwd, from), join(cwd, to));
      const queryStatus = async (password: string) =>
        (await sendQuery(url, { tls, authorization: basic("dora", password) })).status;
      const pushStatus = async (text: string) =>
        (await sendPush(url, "x", { tls, authorization: bearer(text) })).status;
      const readReloadGauge = async (files: string) => {
        const { text } = await sendRequest(`${url}/metrics`, { tls });
        return new RegExp(`lokits_files_last_reload_successful{files="${files}"} (\\d)`).exec(
          text,
        )?.[1];
      };
      assert.deepEqual([await queryStatus("first"), await pushStatus(token("a"))], [200, 204]);
      assert.deepEqual(
        [await readReloadGauge("tls"), await readReloadGauge("sign-in")],
        ["1", "1"],
      );

      // Replace the certificate first and its key later. In between, the old pair stays in use.
      copy("server2.pem", "server.pem");
      await until("the mismatch of certificate and key is logged", () =>
        log().includes("files not reloaded"),
      );
      assert.equal(await fetchCommonName(url), "server");
      assert.equal(await readReloadGauge("tls"), "0");
      copy("server2.key", "server.key");
      await until(
        "the new certificate is shown",
        async () => (await fetchCommonName(url)) === "server2",
      );
      assert.equal(await readReloadGauge("tls"), "1");

      // Rotate the token, then the password.
      writeFileSync(join(cwd, "agent.token"), token("b"));
      await until("the new token is accepted", async () => (await pushStatus(token("b"))) === 204);
      assert.equal(await pushStatus(token("a")), 401);

      writeFileSync(join(cwd, "dora.hash"), await hashPassword("second"));
      await until(
        "the new password is accepted",
        async () => (await queryStatus("second")) === 200,
      );
      assert.equal(await queryStatus("first"), 401);

      // An invalid hash or a missing file leaves the previous credential valid.
      writeFileSync(join(cwd, "dora.hash"), "hunter2");
      await until(
        "the invalid hash is reported",
        async () => (await readReloadGauge("sign-in")) === "0",
      );
      assert.equal(await queryStatus("second"), 200);
      writeFileSync(join(cwd, "dora.hash"), await hashPassword("third"));
      await until(
        "the third password is accepted",
        async () => (await queryStatus("third")) === 200,
      );
      rmSync(join(cwd, "agent.token"));
      await until("the missing file is logged", () => /not reloaded.*ENOENT/.test(log()));
      assert.equal(await pushStatus(token("b")), 204);
      const digest = createHash("sha256").update(token("b")).digest("hex");
      // `$2b` is the start of a bcrypt hash.
      assert.doesNotMatch(log(), new RegExp(`hunter2|${token("a")}|${token("b")}|${digest}|\\$2b`));
    });
  },
);

tlsTest("internal_server answers probes over TLS without a client certificate", async () => {
  const port = await freePorts(1);
  const extraYaml = `internal_server: {enable: true, http_listen_port: ${port}, http_tls_config: {cert_file: server.pem, key_file: server.key}}\n`;
  await withTlsServer({ extraYaml }, async ({ server, clientTls }) => {
    const status = async (url: string) => (await fetch(url, { tls: clientTls() })).status;
    assert.equal(await status(`https://127.0.0.1:${port}/ready`), 200);
    assert.equal(await status(`https://127.0.0.1:${port}/loki/api/v1/labels`), 404);
    await assert.rejects(status(`${server.url}/ready`));
  });
});
