/** Tests `lokits serve -health`, the command that container health checks run. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  hasOpenssl,
  TestCertificates,
  WITHOUT_OPENSSL,
} from "../../adapters/runtime/bun/testing/certificates.ts";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { withServer } from "../testing/auth-server.ts";
import { inFolder, lokits, startServer } from "../testing/process.ts";

async function runHealthCheck(
  flags: readonly string[],
  cwd: string,
): Promise<[exitCode: number, output: string]> {
  const { code, stdout, stderr } = await lokits(["serve", "-health", ...flags], { cwd });
  return [code, (stdout + stderr).trim()];
}

test("-health passes for a ready server and fails for a stopping or stopped one", async () => {
  await inFolder(async (cwd) => {
    const prefix = "-server.path-prefix=/logs";
    // The delay keeps the server in the stopping state after SIGTERM.
    const server = await startServer([prefix, "-shutdown-delay=1h"], { cwd });
    const { port } = new URL(server.url);
    const serverFlags = [prefix, `-server.http-listen-port=${port}`];
    const urlFor = (path: string) => `http://localhost:${port}${path}`;
    assert.deepEqual(await runHealthCheck(serverFlags, cwd), [0, "lokits is healthy"]);
    assert.deepEqual(await runHealthCheck([`-health.url=${urlFor("/logs/ready")}`], cwd), [
      0,
      "lokits is healthy",
    ]);
    // This URL lacks the path prefix.
    const [code, text] = await runHealthCheck([`-health.url=${urlFor("/ready")}`], cwd);
    assert.deepEqual([code, text], [1, "lokits is unhealthy: status code 404"]);
    server.child.kill("SIGTERM");
    await until(
      "/ready reports the shutdown",
      async () => !(await fetch(urlFor("/logs/ready"))).ok,
    );
    assert.deepEqual(await runHealthCheck(serverFlags, cwd), [
      1,
      "lokits is unhealthy: status code 503",
    ]);
    await server.stop("SIGKILL");
    const [stoppedCode, stoppedOutput] = await runHealthCheck(serverFlags, cwd);
    assert.equal(stoppedCode, 1);
    assert.match(stoppedOutput, /^lokits is unhealthy: /);
  });
});

test("-health over TLS presents the server's certificate and ignores the host name", {
  skip: !hasOpenssl && WITHOUT_OPENSSL,
}, async () => {
  const tls = "cert_file: server.pem, key_file: server.key, client_ca_file: ca.pem";
  const server = `http_listen_address: 127.0.0.1, http_tls_config: {${tls}, client_auth_type: RequireAndVerifyClientCert}`;
  const prepare = (cwd: string) => {
    const certificates = new TestCertificates(cwd);
    certificates.createAuthority("ca");
    certificates.issue("server", "ca");
  };
  await withServer({ server, extraYaml: "", prepare }, async ({ url }, cwd) => {
    const flags = ["-config.file=config.yaml", `-server.http-listen-port=${new URL(url).port}`];
    assert.deepEqual(await runHealthCheck(flags, cwd), [0, "lokits is healthy"]);
  });
});
