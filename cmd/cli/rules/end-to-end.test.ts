/** Tests the ruler end to end with a real Alertmanager and a real Prometheus. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { run, skipIfMissing } from "../../testing/external-programs.ts";
import { inFolder, lokits, pushLines, startServer } from "../../testing/process.ts";
import { parseFragment } from "../../ui/state/url-fragment.ts";
import {
  type ApiAlert,
  buildServerConfig,
  eventuallyEquals,
  getJson,
  queryValues,
  type Webhook,
  withAlertmanager,
  withPrometheus,
  withWebhook,
  writeJson,
} from "./testing/services.ts";

const countQuery = (word: string) =>
  `sum by (app) (count_over_time({app="pay"} |= "${word}" [1h]))`;
/** A log line resolves the alert, so the test does not depend on elapsed time. */
const expr = `${countQuery("timeout")} unless ${countQuery("recovered")}`;
const RULES = [
  {
    alert: "Timeouts",
    expr,
    for: "300ms",
    annotations: { summary: "{{ $value }} in {{ $labels.app }}", lokits_sample_lines: 2 },
  },
  { record: "pay:timeouts", expr },
];

const skip = skipIfMissing("prometheus-alertmanager", "amtool", "prometheus");

test(
  "an alert fires, survives a kill, is silenced and resolves, and its series go stale",
  { skip },
  () =>
    inFolder((cwd) =>
      withWebhook((hook) =>
        withAlertmanager(cwd, hook, (alertmanager) =>
          withPrometheus(cwd, (prometheus) => runScenario({ cwd, hook, alertmanager, prometheus })),
        ),
      ),
    ),
);

interface TestEnvironment {
  readonly cwd: string;
  readonly hook: Webhook;
  readonly alertmanager: string;
  readonly prometheus: string;
}

async function runScenario(environment: TestEnvironment): Promise<void> {
  const { cwd, hook, alertmanager, prometheus } = environment;
  const flags = [`-config.file=${writeConfig(environment)}`, "-ruler.evaluation-delay-duration=0s"];
  const amtool = (...args: string[]) =>
    run("amtool", [`--alertmanager.url=${alertmanager}`, "--no-version-check", ...args]);
  const alerts = () => getJson<ApiAlert[]>(`${alertmanager}/api/v2/alerts`);
  // "/pager" receives Alertmanager's notifications, and "/ruler-webhook" receives the ruler's own webhook
  // calls.
  const received = (path: string) =>
    hook.requests.filter((request) => request.path === path).map(({ body }) => JSON.parse(body));

  const notificationStatuses = () => received("/pager").map(({ status }) => status);
  let server = await startServer(flags, { cwd });
  const push = (...lines: string[]) =>
    pushLines(
      server.url,
      { app: "pay" },
      lines.map((line, index) => [BigInt(Date.now() - 1000 + index) * 1_000_000n, line]),
    );
  try {
    await push("timeout one", "timeout <two>", "fine", "timeout 서울");
    const file = writeJson(join(cwd, "shop.yaml"), { groups: [{ name: "pay", rules: RULES }] });
    assert.equal(
      (await lokits(["rules", "sync", file, "--addr", server.url])).stdout,
      "create shop/pay\n",
    );
    await eventuallyEquals(notificationStatuses, ["firing"]);
    const [first] = (await alerts()) as [ApiAlert];
    const { lokits_url: link, ...annotations } = first.annotations;
    assert.deepEqual(first.labels, { alertname: "Timeouts", app: "pay", region: "eu" });
    assert.deepEqual(annotations, {
      summary: "3 in pay",
      lokits_sample_lines: "timeout 서울\ntimeout <two>",
    });
    assert.equal(parseFragment(new URL(link!).hash).query, '{app="pay"} |= "timeout" | app="pay"');
    await eventuallyEquals(() => queryValues(prometheus, 'pay:timeouts{app="pay"}'), ["3"]);

    // Wait for remote write to drain. A batch in flight would be resent after the restart, and
    // Prometheus would reject the duplicate.
    await eventuallyEquals(async () => {
      const metrics = await (await fetch(`${server.url}/metrics`)).text();
      return metrics.match(/remote_storage_samples_pending\{.*\} (\d+)/)?.[1];
    }, "0");
    await server.stop("SIGKILL");
    // Restart with Alertmanager API v1, so that the test covers both API versions.
    server = await startServer([...flags, "-ruler.alertmanager-use-v2=false"], { cwd });
    // A later `endsAt` shows that the restarted ruler has sent the alert again.
    await eventuallyEquals(async () => (await alerts())[0]!.endsAt > first.endsAt, true);

    const silence = await amtool(
      "silence",
      "add",
      "alertname=Timeouts",
      "--comment=known",
      "--author=test",
    );
    await eventuallyEquals(async () => (await alerts())[0]!.status!.state, "suppressed");
    await amtool("silence", "expire", silence.trim());

    await push("recovered");
    await eventuallyEquals(notificationStatuses, ["firing", "resolved"]);
    await eventuallyEquals(() => queryValues(prometheus, '{__name__=~"pay:timeouts|ALERTS"}'), []);
    await eventuallyEquals(
      () => Date.parse(received("/ruler-webhook").at(-1)[0].endsAt) < Date.now(),
      true,
    );
    // The alert kept its start time across the restart.
    for (const [{ startsAt }] of received("/ruler-webhook"))
      assert.equal(Date.parse(startsAt), Date.parse(first.startsAt));
    assert.doesNotMatch(server.log(), /level=error/);
  } finally {
    await server.stop();
  }
}

function writeConfig({ cwd, hook, alertmanager, prometheus }: TestEnvironment): string {
  return writeJson(join(cwd, "lokits.yaml"), {
    ...buildServerConfig(cwd),
    ruler: {
      storage: { local: { writable: true } },
      evaluation_interval: "300ms",
      external_labels: { region: "eu" },
      alertmanager_url: alertmanager,
      enable_alertmanager_v2: true,
      webhook_url: `${hook.url}/ruler-webhook`,
      external_url: "http://grafana.test",
      page_url: "http://logs.test",
      remote_write: { enabled: true, clients: { here: { url: `${prometheus}/api/v1/write` } } },
    },
  });
}
