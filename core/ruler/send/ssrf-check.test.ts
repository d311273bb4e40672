/** Tests the SSRF checks with in-memory DNS and transport, so no request leaves the process. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadRulerConfig, RulerHarness } from "../../../fixtures/ruler/harness.ts";
import { readTenantSettings } from "../settings.ts";
import { isAllowed, isMetadataHost } from "./ssrf-check.ts";

const ALWAYS_FIRING_RULE = { alert: "A", expr: "vector(1)" };

test("isMetadataHost() recognises every form of a metadata address, and allows private networks", () => {
  const blocked =
    "169.254.169.254 2852039166 0xa9.254.1 ::ffff:169.254.170.2 [FD00:EC2:0::254] fe80::1%eth0 100.100.100.200 Metadata.Google.Internal.";
  assert.deepEqual(
    blocked.split(" ").filter((host) => !isMetadataHost(host)),
    [],
  );
  assert.deepEqual(
    "127.0.0.1 ::1 10.0.0.1 fd00::1 169.25.4.1 alertmanager".split(" ").filter(isMetadataHost),
    [],
  );
});

test("isAllowed() matches hosts, ports and wildcard domains exactly", () => {
  const allowed = (url: string) => isAllowed(url, ["A.test", "b.test:443", "*.c.test"]);
  assert.ok(["http://a.test:9/x", "https://b.test", "http://x.c.test"].every(allowed));
  assert.deepEqual(
    ["http://b.test", "http://xc.test", "http://a.test.d.test", "http://a.test@d.test"].filter(
      allowed,
    ),
    [],
  );
});

test("an invalid target is rejected with its key", async () => {
  const remoteWrite = (client: object) => ({
    remote_write: { enabled: true, clients: { c: { url: "http://p.test", ...client } } },
  });
  for (const [ruler, expected] of [
    [{ alertmanager_url: "am.test:9093" }, /ruler.alertmanager_url: want an address/],
    [{ webhook_url: "http://169.254.169.254/" }, /ruler.webhook_url: .* metadata address/],
    [{ enable_alertmanager_discovery: true }, /must be an SRV name/],
    [{ alert_relabel_configs: [{ acton: "drop" }] }, /ruler.alert_relabel_configs: field acton/],
    [remoteWrite({ proxy_url: "http://169.254.1.1" }), /clients.c.url: .* metadata address/],
    [remoteWrite({ remote_timeout: "soon" }), /clients.c.remote_timeout: not a valid duration/],
  ] as const) {
    const { config } = await loadRulerConfig(ruler);
    assert.throws(() => readTenantSettings(config), expected);
  }
});

test("nothing is sent to a name that resolves to a metadata address", async () => {
  const harness = new RulerHarness().setRules(ALWAYS_FIRING_RULE);
  for (const name of ["am.test", "prometheus.test"])
    harness.dns.set(name, ["192.0.2.1", "169.254.169.254"]);
  await harness.start();
  await harness.advanceTo(3);
  assert.deepEqual([harness.posts, harness.sumMetric("dropped_total")], [[], 1]);
});

test("a tenant's own Alertmanager is used only if allowed, with no fallback", async () => {
  for (const [host, count] of [
    ["own.test", 1],
    ["strange.test", 0],
  ] as const) {
    const harness = new RulerHarness().setRules(ALWAYS_FIRING_RULE);
    await harness.start({
      ruler: { allowed_targets: ["own.test"] },
      overrides: { ruler_alertmanager_config: { alertmanager_url: `http://${host}` } },
    });
    await harness.advanceTo(3);
    assert.deepEqual([harness.alerts(host).length, harness.alerts().length], [count, 0]);
    assert.ok(harness.samples().length > 0, "the operator's own target needs no entry");
  }
});
