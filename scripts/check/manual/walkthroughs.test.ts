/** Runs the commands of every guide, and compares their output with what the page shows. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { MockDocker } from "../../../cmd/agent/testing/mock-docker.ts";
import { skipIfMissing } from "../../../cmd/testing/external-programs.ts";
import { inFolder } from "../../../cmd/testing/process.ts";
import { WITHOUT_MINIO } from "../../integration/minio.ts";
import { CLUSTER_PAGE, waitForRing } from "./cluster-page.ts";
import { codeBlocks, markdownFiles, ROOT } from "./pages.ts";
import { isRunnable, MINIO_DIR, type PageSetup, runPage, TIMEOUT_MS } from "./run-page.ts";

/**
 * Writes shop.log, with three lines on each of three days: 40 and 20 days ago, and today. Just after
 * midnight it waits, because lines on both sides of it would make two chunks.
 */
const SHOP_LOG = `
until now=$(date +%s); [ $((now % 86400)) -gt 3 ]; do sleep 1; done
for days in 40 20 0; do
  log() { echo "$(date -d @$((now - days * 86400 - $1)) +%FT%TZ) $2"; }
  log 3 'INFO order received'
  log 2 'ERROR declined card number 4111-1111'
  log 1 'WARN connection refused'
done > shop.log`;
const SERVER = "lokits serve";
const SHOP_SERVER = `${SHOP_LOG}\n${SERVER}\nlokits ingest --label app=shop shop.log`;
/** The stop writes those lines to the store in lokits-data, as three chunks. */
const SHOP_STORE = `${SHOP_SERVER}\nstop_server`;
const KILL_SERVER = "kill -9 $last_server; wait $last_server || true; last_server=";
const DEMO = `lokits demo --serve --listen 3100\nuntil grep -q 'The demo is at' server.log; do sleep 0.2; done`;
const FILES = `${SHOP_LOG}
mkdir -p /var/log/shop old
cp shop.log app.log; cp shop.log /var/log/shop/; gzip < shop.log > build.log.gz
echo '{"ts":"2027-01-05T09:14:01Z","level":"info","path":"/cart","status":200}
{"ts":"2027-01-05T09:14:02Z","level":"error","path":"/checkout","status":502}' | tee old/a.json > access.json`;

/** Returns a script that writes loki.yaml, with the given index, and stores shop.log by it. */
const lokiBucket = (index: string, schema: string) => `${SHOP_LOG}
cat > loki.yaml <<END
auth_enabled: false
common: {path_prefix: loki, replication_factor: 1, ring: {kvstore: {store: inmemory}}, storage: {filesystem: {chunks_directory: loki/chunks, rules_directory: loki/rules}}}
limits_config: {reject_old_samples: false, allow_structured_metadata: false}
schema_config: {configs: [{from: 2020-01-01, store: ${index}, object_store: filesystem, schema: ${schema}, index: {prefix: index_, period: 24h}}]}
END
lokits serve -config.file=loki.yaml
lokits ingest --label app=shop shop.log
stop_server`;

const waitFor = (command: string) => `until ${command}; do sleep 0.3; done`;
const typePassword = (script: string) =>
  script.replace("lokits hash-password", "echo long-secret | $&");

const ERROR_RULE = JSON.stringify({
  name: "errors",
  interval: "1s",
  rules: [
    {
      alert: "Errors",
      expr: 'count_over_time({job="docker"} | detected_level="error" [5m])',
      annotations: { lokits_sample_lines: "3" },
    },
  ],
});

interface Walkthrough extends PageSetup {
  readonly skip?: string | false;
  /** A container's name and what it has logged. `DOCKER_HOST` then names a mock of Docker. */
  readonly container?: readonly [name: string, log: string];
}

/** What each page assumes. A page without an entry starts in an empty folder. */
const WALKTHROUGHS: Readonly<Record<string, Walkthrough>> = {
  "README.md": {
    skip: skipIfMissing("script"),
    container: ["payments", 'level=error msg="pay.example: timeout after 3s" order=A-1420\n'],
    at: { "query level=error": waitFor("lokits query A-1420 --fail-on-empty") },
  },
  "docs/getting-started.md": {
    skip: skipIfMissing("script"),
    at: { "query level=error": waitFor("lokits query TypeError --fail-on-empty") },
    container: ["shop", "TypeError: no total\n    at place (shop.js:1:2)\n"],
    edit: (script) => typePassword(script).replace(/(?<=webhook_url: ).*/, "http://127.0.0.1:9093"),
    after: `
      curl -s -o /dev/null -w '%{http_code}' $LOKI_ADDR/loki/api/v1/labels | grep 401
      api() { curl -fsS -u admin:long-secret "$LOKI_ADDR/loki/api/v1/$@"; }
      api retention | grep '"period_seconds":2592000,.*"retention_size":1.*"waiting":\\[]'
      api rules/host -H 'Content-Type: application/yaml' -d '${ERROR_RULE}'
      ${waitFor("grep 'TypeError: no total' alerts.json")}`,
  },
  "docs/start/install.md": {
    skip: !existsSync(join(ROOT, "dist/bundle")) && "there is no bundle (npm ci builds it)",
    before: `ln -s "$ROOT/dist" dist; PATH=$PATH:$ROOT/node_modules/.bin; echo error > app.log
export DENO_NO_UPDATE_CHECK=1`,
  },
  "docs/start/production.md": {
    skip: !existsSync(join(MINIO_DIR, "mc")) && WITHOUT_MINIO,
    after: waitFor("grep 'ERROR card declined' alerts.json"),
  },
  "docs/send/collecting.md": {
    container: ["shop", "started\n"],
    before: "mkdir -p journal /var/log/nginx; echo 'GET /' > /var/log/nginx/access.log",
    edit: (script) => script.replaceAll("--collect journal", "--collect journal:$PWD/journal"),
    after: waitFor(`lokits query '{job="files"}' --fail-on-empty`),
  },
  "docs/send/sending-logs.md": {
    before: `${SERVER}\nmkdir -p /var/log/shop; echo 'from a file' > /var/log/shop/a.log`,
    after: waitFor(`lokits query '{app="shop"}' -o raw | grep -x 'from a file'`),
  },
  "docs/send/agent.md": {
    before: `${SERVER}\nmv server.log server.txt; echo 'level=info msg=paid' > shop.log`,
    after: `lokits ingest -config.file=promtail.yaml -once\nlokits query '{job="shop", level="info"}' -c | grep -x 1`,
  },
  "docs/send/ingest.md": { before: `${FILES}\n${SERVER}` },
  "docs/query/query.md": { before: `${FILES}\n${SHOP_STORE}\n${SERVER}` },
  "docs/query/search.md": {
    before: `${FILES}\n${SERVER}`,
    edit: (script) => script.replace(/^lokits tail .*/m, "timeout 2 $& || [ $? = 124 ]"),
  },
  "docs/query/web-ui.md": { before: SHOP_SERVER },
  "docs/query/incident.md": {
    skip: skipIfMissing("script"),
    at: {
      "lokits alerts": waitFor("lokits alerts | grep 'firing.* 102 '"),
      "lokits outliers": `first=$(date +%s -d $(lokits query 'app=payments level=error' --forward --limit 1 | cut -d' ' -f1))`,
    },
    edit: (script) =>
      script.replace("--from 12:57 --to 13:09", "--from $((first - 97)) --to $((first + 623))"),
  },
  "docs/files/searching.md": { before: FILES },
  "docs/files/log-formats.md": { before: `printf 'name\\nGr\\xf6\\xdfe\\n' > export.csv` },
  "docs/files/gates.md": {
    before: `printf '2027-01-05T09:14:0%s\\n' '0Z INFO status=200' '1Z ERROR expected failure' | tee passed.log > failed.log
      echo '2027-01-05T09:14:02Z ERROR migration 42 failed: column exists' >> failed.log`,
  },
  "docs/files/summary.md": {
    before: `printf '# shop [shop.test]\\n./cart_test.go:4:47: undefined: missing_name\\nFAIL\\tshop [build failed]\\nFAIL\\n' > build.log`,
  },
  "docs/alert/alerting.md": {
    before: "export LOKITS_RULER_EVALUATION_INTERVAL=1s",
    edit: (script) => script.replace("for: 1m", "for: 1s"),
    after: waitFor("grep '3 timeouts in payments' alerts.json"),
  },
  "docs/alert/notifications.md": { after: waitFor("grep LokitsTest alerts.json") },
  "docs/alert/rule-tools.md": {
    skip: skipIfMissing("promtool"),
    before: `${SHOP_SERVER}\ncat > shop.yaml <<'END'\n${codeBlocks("docs/alert/alerting.md")[0]!.text}END`,
  },
  "docs/deploy/sizing.md": { before: `${FILES}\n${SHOP_SERVER}` },
  "docs/deploy/object-storage.md": { before: "mkdir -p buckets/logs" },
  "docs/deploy/cluster.md": CLUSTER_PAGE,
  "docs/deploy/roles.md": {
    before: CLUSTER_PAGE.before,
    at: { "order paid": waitForRing("127.0.0.5 127.0.0.6") },
  },
  "docs/secure/authentication.md": {
    edit: (script) => typePassword(script).replace("YOUR-PASSWORD", "long-secret"),
  },
  "docs/migrate/trial.md": {
    before: lokiBucket("tsdb", "v13"),
    after: `lokits query '{app="shop"}' --since 25d --addr http://127.0.0.1:3200 -c | grep -x 6`,
  },
  "docs/migrate/migration.md": { before: lokiBucket("tsdb", "v13") },
  "docs/migrate/older-indexes.md": { before: lokiBucket("boltdb-shipper", "v12") },
  "docs/operate/retention.md": {
    before: `${SHOP_STORE}\nlokits compact --data-dir lokits-data --retention 30d --confirm`,
    at: {
      "--to -15d": waitFor(`lokits query '{app="shop"}' --from -90d --to -15d -c | grep -x 0`),
      "--since 24h -o raw": `lokits query '{app="shop"}' --store lokits-data/chunks -c | grep -x 6`,
      "delete cancel": `id=$(lokits delete list | sed -n 's/Request ID: //p')`,
    },
    edit: (script) =>
      script
        .replace(/(?<=--request-id )\w+/, "$id")
        .replaceAll(/(?<=-interval=|-delay=)\dm|(?<=sleep )10/g, "2s"),
    // A request waits for a minute even without a cancel period.
    timeoutMs: 240_000,
  },
  "docs/operate/backup.md": {
    before: `${SERVER}\necho 'it works' | lokits ingest --label app=hello`,
    at: { "--to restored": "stop_server" },
  },
  "docs/operate/upgrading.md": {
    before: SHOP_STORE,
    at: { "wal-replay": `echo unflushed | lokits ingest --label app=last\n${KILL_SERVER}` },
    after: `lokits query '{app="last"}' --store lokits-data/chunks -c | grep -x 1`,
  },
  "docs/operate/monitoring.md": {
    skip: skipIfMissing("promtool"),
    before: `${SERVER}\ncp "$ROOT/docs/chart/monitoring/rules.yaml" .`,
  },
  "docs/operate/compaction.md": {
    before: SHOP_STORE,
    at: {
      "--join-after":
        "sed s/Z/.5Z/ shop.log > more.log; mv more.log shop.log\nlokits serve\nlokits ingest --label app=shop shop.log\nstop_server",
    },
  },
  "docs/operate/troubleshooting.md": { before: SHOP_SERVER },
  "docs/operate/doctor.md": { before: `${SHOP_STORE}\n${SERVER}` },
  "docs/operate/repair.md": {
    before: SHOP_STORE,
    at: { "compact rebuild": "rm -r lokits-data/chunks/index" },
    after: `lokits query '{app="shop"}' --store lokits-data/chunks -c | grep -x 9`,
  },
  "docs/operate/incomplete-results.md": {
    before: `${SHOP_STORE}
lokits compact backup --data-dir lokits-data --to copy
cd lokits-data/chunks
newest=$(for file in fake/*/*; do echo "$(dirname $file)/$(basename $file | base64 -d) $file"; done | sort | tail -1)
rm "\${newest#* }"; cd ../..
${SERVER}`,
    at: { "accept-loss": `rm "lokits-data/chunks/$file"` },
    edit: (script) => script.replace(/^key=.*/m, `key=$(echo $newest | cut -d' ' -f1)`),
  },
  "docs/operate/safety-checks.md": {
    before: `${SHOP_STORE}\nmv lokits-data/chunks unmounted\n${SERVER}`,
    at: {
      "-o raw": `lokits ingest --label app=shop shop.log\n${KILL_SERVER}\ntruncate -s 10 lokits-data/wal/0*[0-9]\n${SERVER}`,
    },
    after: `lokits query '{app="shop"}'`,
  },
  "docs/tune/cache.md": { before: SHOP_SERVER },
  "docs/tune/cost.md": { before: DEMO },
  "docs/tune/slow-queries.md": {
    before: `${DEMO}\n${waitFor(`lokits query 'sum(count_over_time({app="web"}[5m]))' --explain --analyze | grep -E 'index: [0-9]{4} lines'`)}`,
  },
  "docs/tune/index-segments.md": {
    before: `${SHOP_STORE}\nrm -r lokits-data/chunks/lokits; mkdir buckets; mv lokits-data/chunks buckets/logs`,
  },
  "docs/reference/commands.md": {
    before: SHOP_SERVER,
    at: { "wal-replay": KILL_SERVER },
    after: `lokits query '{app="shop"}' --store recovered -c | grep -x 9`,
  },
  "docs/reference/logql-recipes.md": { before: "echo 'GET /cart 200 0.120' > access.log" },
};

/** The pages for developers have the commands that build and test the project. */
const pages = ["README.md", ...markdownFiles("docs")]
  .filter((page) => !/^docs\/(design\/|CONTRIBUTING)/.test(page))
  .filter((page) => codeBlocks(page).some(isRunnable));

test("each entry of the table belongs to a page with commands", () => {
  assert.deepEqual(
    Object.keys(WALKTHROUGHS).filter((page) => !pages.includes(page)),
    [],
  );
});

for (const page of pages) {
  const { skip = false, container, ...setup } = WALKTHROUGHS[page] ?? {};
  const timeout = (setup.timeoutMs ?? TIMEOUT_MS) + 10_000;
  test(`the commands of ${page} run as written`, { skip, timeout }, () =>
    inFolder(async (folder) => {
      if (container === undefined) return await runPage(page, setup);
      const docker = new MockDocker();
      docker.start(container[0]);
      docker.write(...container);
      const host = await docker.listen(join(folder, "docker.sock"));
      const before = `export DOCKER_HOST=${host}\n${setup.before ?? ""}`;
      await runPage(page, { ...setup, before }).finally(() => docker.close());
    }),
  );
}
