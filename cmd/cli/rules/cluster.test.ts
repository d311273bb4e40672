/**
 * Tests two `-target=ruler` processes behind a gateway, with rules in S3. One evaluates locally,
 * the other through the frontend.
 */
import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { ChatService } from "../../../fixtures/ruler/chat-services.ts";
import { freePort } from "../../../scripts/integration/free-port.ts";
import { MockS3 } from "../../../scripts/integration/mock-s3.ts";
import { TEST_KEYS } from "../../../scripts/integration/s3-service.ts";
import { eventually } from "../../testing/external-programs.ts";
import { inFolder, pushLines, type RunningServer, startServer } from "../../testing/process.ts";
import {
  type ApiAlert,
  buildServerConfig,
  eventuallyEquals,
  getJson,
  type Webhook,
  withWebhook,
  writeJson,
} from "./testing/services.ts";

/** Enough groups that both rulers own some. */
const GROUP_NAMES = Array.from({ length: 20 }, (_, index) => `${index} of many`);

test("rulers shard the groups, list all alerts, and take over those of a killed ruler", () =>
  withMembers({ enable_sharding: true }, runScenario));

test("with a chat webhook, rulers send each alert once and report each other's errors", async () => {
  const chat = new ChatService("slack", Date.now);
  let isRevoked = true;
  await using service = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: (request) =>
      isRevoked ? new Response("no_service", { status: 404 }) : chat.handle(request),
  });
  const settings = { webhook_url: `${service.url}hook`, webhook_format: "slack" };
  await withMembers(settings, async (_, startMember) => {
    const rulers = [await startMember("ruler"), await startMember("ruler")];
    const [first, second] = rulers.map(({ url }) => url);
    await eventuallyEquals(() => Promise.all(rulers.map(countActiveMembers)), [2, 2]);
    await fetch(`${first}/prometheus/api/v1/alerts/test`, { method: "POST" });
    const receivers = await getJson(`${second}/prometheus/api/v1/alerts/receivers`);
    assert.match(JSON.stringify(receivers), /"slack".*"health":"err".*404: no_service/);
    isRevoked = false;
    const names = GROUP_NAMES.slice(0, 4);
    const expected: string[] = [];
    const expectMessages = (status: string) => {
      expected.push(...names.map((name) => `${status}: \`${name}`));
      return eventuallyEquals(
        () => chat.messages.map(({ text }) => /\w.*many/.exec(text)![0]).sort(),
        expected,
      );
    };
    for (const name of names) {
      const body = JSON.stringify({ name, rules: [{ alert: name, expr: "vector(1)" }] });
      await fetch(`${first}/api/prom/rules/shop`, { method: "POST", body });
    }
    await expectMessages("Firing");
    await fetch(`${first}/api/prom/rules/shop`, { method: "DELETE" });
    await expectMessages("No longer evaluated");
  });
});

async function countActiveMembers({ url }: RunningServer): Promise<number | undefined> {
  const response = await fetch(`${url}/ruler/ring`, { headers: { Accept: "application/json" } });
  return (await response.text()).match(/ACTIVE/g)?.length;
}

async function withMembers(rulerSettings: object, run: typeof runScenario): Promise<void> {
  const s3 = await new MockS3("S3").listen();
  await s3.makeBucket("rules");
  await inFolder((folder) =>
    withWebhook(async (hook) => {
      const servers: RunningServer[] = [];
      try {
        await run(
          hook,
          await createMemberStarter({
            folder,
            hook,
            servers,
            endpoint: s3.endpoint,
            rulerSettings,
          }),
        );
      } finally {
        await Promise.all(
          servers.filter(({ child }) => !child.killed).map((server) => server.stop("SIGKILL")),
        );
        await s3.close();
      }
    }),
  );
}

type StartMember = (target: string, ...flags: string[]) => Promise<RunningServer>;

async function runScenario(hook: Webhook, startMember: StartMember): Promise<void> {
  const main = await startMember("distributor,ingester,querier,query-frontend");
  const local = await startMember("ruler");
  const remote = await startMember("ruler", "-ruler.evaluation.mode=remote");
  const gateway = await startMember(
    "gateway",
    `-gateway.ruler-url=${remote.url}`,
    `-gateway.distributor-url=${main.url}`,
    `-gateway.query-frontend-url=${main.url}`,
  );
  // Wait until each ruler sees both rulers in the ring.
  await eventuallyEquals(() => Promise.all([local, remote].map(countActiveMembers)), [2, 2]);
  await eventually(() =>
    pushLines(gateway.url, { app: "pay" }, [[BigInt(Date.now()) * 1_000_000n, "timeout"]]),
  );
  for (const name of GROUP_NAMES) {
    const rules = [
      {
        alert: name,
        expr: 'count_over_time({app="pay"}[1h])',
        annotations: { line: "{{ .Lines }}" },
      },
    ];
    const response = await fetch(`${gateway.url}/api/prom/rules/shop`, {
      method: "POST",
      body: JSON.stringify({ name, query_offset: "1ms", rules }),
    });
    assert.equal(response.status, 202, await response.text());
  }
  const listAlerts = () =>
    getJson<{ data: { alerts: ApiAlert[] } }>(`${gateway.url}/prometheus/api/v1/alerts`);
  await eventuallyEquals(
    async () => (await listAlerts()).data.alerts.map(({ annotations }) => annotations["line"]),
    GROUP_NAMES.map(() => "timeout"),
  );
  const sentAlerts = () => hook.requests.flatMap(({ body }): ApiAlert[] => JSON.parse(body));
  const countDistinctFirings = () =>
    new Set(sentAlerts().map(({ labels, startsAt }) => `${labels["alertname"]} ${startsAt}`)).size;
  await eventuallyEquals(countDistinctFirings, GROUP_NAMES.length);
  const alertsBeforeKill = await listAlerts();
  const sentBeforeKill = sentAlerts().length;
  // Both rulers must own at least one group.
  for (const ruler of [local, remote])
    assert.match(ruler.log(), /rule groups running" groups=[1-9]/);

  await local.stop("SIGKILL");
  // Forget the killed ruler, as an operator would, instead of waiting for its heartbeat to time
  // out. It was started second, so it is "member-1".
  await fetch(`${remote.url}/ruler/ring`, {
    method: "POST",
    body: new URLSearchParams({ forget: "member-1" }),
    redirect: "manual",
  });
  // The survivor resends the alerts that it took over. They keep their start times, so none counts
  // as a new firing.
  await eventuallyEquals(() => sentAlerts().length > sentBeforeKill, true);
  await eventuallyEquals(listAlerts, alertsBeforeKill);
  assert.equal(await remote.stop(), 0);
  assert.equal(countDistinctFirings(), GROUP_NAMES.length);
}

async function createMemberStarter({
  folder,
  hook,
  servers,
  endpoint,
  rulerSettings,
}: {
  folder: string;
  hook: Webhook;
  servers: RunningServer[];
  endpoint: string;
  rulerSettings: object;
}): Promise<StartMember> {
  const allocatePorts = async () => ({ grpcPort: await freePort(), gossipPort: await freePort() });
  // The first server is both the gossip seed and the query frontend.
  const seedPorts = await allocatePorts();
  const keys = {
    access_key_id: TEST_KEYS.accessKeyId,
    secret_access_key: TEST_KEYS.secretAccessKey,
  };
  const s3 = {
    ...keys,
    endpoint,
    bucketnames: "rules",
    region: "us-east-1",
    s3forcepathstyle: true,
    insecure: true,
  };
  return async (target, ...flags) => {
    const name = `member-${servers.length}`;
    const { grpcPort, gossipPort } = servers.length === 0 ? seedPorts : await allocatePorts();
    const file = writeJson(join(folder, name, "lokits.yaml"), {
      ...buildServerConfig(folder),
      target,
      memberlist: {
        bind_addr: ["127.0.0.1"],
        advertise_addr: "127.0.0.1",
        bind_port: gossipPort,
        advertise_port: gossipPort,
        join_members: [`127.0.0.1:${seedPorts.gossipPort}`],
      },
      ruler: {
        storage: { type: "s3", s3 },
        ...rulerSettings,
        ring: { instance_id: name },
        evaluation_interval: "1s",
        poll_interval: "1s",
        resend_delay: "1h",
        alertmanager_url: hook.url,
        evaluation: { query_frontend: { address: `dns:///127.0.0.1:${seedPorts.grpcPort}` } },
      },
    });
    servers.push(
      await startServer(
        [`-config.file=${file}`, `-server.grpc-listen-port=${grpcPort}`, ...flags],
        {
          cwd: dirname(file),
        },
      ),
    );
    return servers.at(-1)!;
  };
}
