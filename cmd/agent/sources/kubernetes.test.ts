/**
 * Tests pod discovery with fixtures/promtail/pods.json and the relabelling of promtail's Helm
 * chart, in a temporary directory.
 */
import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { WITHOUT_OPENSSL } from "../../../adapters/runtime/bun/testing/certificates.ts";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import type { Pod } from "../../../core/agent/sources/pod-labels.ts";
import { createLabels, printLabels } from "../../../core/lib/labels/labels.ts";
import { HttpClient } from "../../platform/http-client.ts";
import { type Harness, withHarness, writeCertificates } from "../testing/harness.ts";
import { FakeKubernetesApi } from "../testing/kubernetes-api.ts";
import { resolveApiAccess } from "./kubernetes-access.ts";

/**
 * One recorded run of promtail: its configuration, pods and files, and the streams, positions and
 * metrics that it produced.
 */
interface RecordedRun {
  readonly name: string;
  readonly config: string;
  readonly pods: readonly Pod[];
  /** Each file's text by path. An object describes a symbolic link whose target is `link`. */
  readonly files: Readonly<Record<string, string | { link: string; text: string }>>;
  readonly streams: readonly { stream: Record<string, string>; values: [string, string][] }[];
  readonly positions: string;
  readonly metrics: readonly string[];
}

const RECORDING = readFileSync(
  join(import.meta.dirname, "../../../fixtures/promtail/pods.json"),
  "utf8",
);
const skip = WITHOUT_OPENSSL;

function withApi(use: (api: FakeKubernetesApi, harness: Harness) => Promise<void>): Promise<void> {
  return withHarness(async (harness) => {
    const api = new FakeKubernetesApi(writeCertificates(harness.folder));
    writeFileSync(join(harness.folder, "token"), "first\n");
    await use(api, harness).finally(() => api.stop());
  });
}

for (const [index, { name }] of (JSON.parse(RECORDING) as RecordedRun[]).entries()) {
  test(`recorded pods: ${name}`, { skip }, () =>
    withApi(async (api, { folder, withAgent, server }) => {
      // Move the recorded paths under /var/log and /var/lib into the temporary directory.
      const relocated = RECORDING.replaceAll("/var/l", `${folder}/l`);
      const recorded = (JSON.parse(relocated) as RecordedRun[])[index]!;
      for (const [path, file] of Object.entries(recorded.files)) {
        const { link, text } = typeof file === "string" ? { link: path, text: file } : file;
        for (const filePath of [path, link]) mkdirSync(dirname(filePath), { recursive: true });
        writeFileSync(link, text);
        if (link !== path) symlinkSync(link, path);
      }
      api.pods = recorded.pods;
      const access = `api_server: "${api.url}", bearer_token_file: ${folder}/token, tls_config: {ca_file: ${folder}/ca.pem}`;
      const source = recorded.config
        .slice(recorded.config.indexOf("pipeline_stages"))
        .replace("role: pod", `role: pod, ${access}`);
      // The recording has "now" for lines that were stamped with the time of reading.
      const start = BigInt(Date.now() - 1000) * 1_000_000n;
      const count = recorded.streams.flatMap(({ values }) => values).length;
      await withAgent(
        async ({ agent }) => {
          await until("all lines are delivered", () => server.lines.length >= count);
          const printed = agent.printMetrics().split("\n");
          assert.deepEqual(
            recorded.metrics.filter((line) => !printed.includes(line)),
            [],
          );
        },
        { source },
      );
      for (const { stream, values } of recorded.streams) {
        const received = server.lines.filter(
          ({ labels }) => labels === printLabels(createLabels(stream)),
        );
        assert.deepEqual(
          received.map(({ time, line }) => [time > start ? "now" : `${time}`, line]),
          values,
        );
      }
      assert.equal(server.lines.length, count);
      assert.equal(readFileSync(join(folder, "positions.yaml"), "utf8"), recorded.positions);
    }),
  );
}

test(
  "discovery by kubeconfig survives pod changes, token rotation and an expired watch",
  { skip },
  () =>
    withApi(async (api, { folder, withAgent, expectLines }) => {
      const createPodWithLog = (name: string): Pod => {
        writeFileSync(join(folder, `${name}.log`), `of ${name}\n`);
        return {
          metadata: { name, resourceVersion: "501" },
          spec: { containers: [{ name }] },
          status: { podIP: "10.0.0.1" },
        };
      };
      writeFileSync(
        join(folder, "kubeconfig"),
        `current-context: here
contexts: [{name: here, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: "${api.url}", certificate-authority-data: ${readFileSync(`${folder}/ca.pem`, "base64")}}}]
users: [{name: u, user: {tokenFile: token}}]`,
      );
      const source = `kubernetes_sd_configs: [{role: pod, kubeconfig_file: ${folder}/kubeconfig, namespaces: {names: [shop]}}]
  relabel_configs: [{source_labels: [__meta_kubernetes_pod_name], target_label: __path__, replacement: "${folder}/$1.log"}]`;
      await withAgent(
        async ({ agent }) => {
          await until("a watch is open", () => api.isWatched);
          assert.equal(api.requests[0]!.searchParams.get("resourceVersion"), "0");
          // A pod that is deleted at once still has its log read.
          const first = createPodWithLog("a");
          api.sendEvent("ADDED", first);
          api.sendEvent("DELETED", first);
          await expectLines("of a");
          await until("the target is removed", () => agent.targets().length === 0);
          // After the watch ends, it resumes from the bookmark's version and with the new token.
          api.sendEvent("BOOKMARK", { metadata: { resourceVersion: "600" } });
          writeFileSync(join(folder, "token"), (api.token = "second"));
          api.endWatch();
          await until("the watch is reopened", () => api.isWatched);
          assert.match(
            api.requests.at(-1)!.href,
            /namespaces\/shop\/pods\?fieldSelector=spec.nodeName.*resourceVersion=600/,
          );
          // Status 410 forces a new list. It finds b, and a's log is not read again.
          api.pods = [first, { ...createPodWithLog("b"), status: { phase: "Failed" } }];
          api.sendEvent("ERROR", { kind: "Status", code: 410 });
          await expectLines("of a", "of b");
        },
        { source },
      );
    }),
);

test("in a pod, requests use the service account's credentials", { skip }, () =>
  withApi(async (api, { folder }) => {
    copyFileSync(join(folder, "ca.pem"), join(folder, "ca.crt"));
    const env = { KUBERNETES_SERVICE_HOST: "127.0.0.1", KUBERNETES_SERVICE_PORT: api.url.port };
    const { url, http } = resolveApiAccess({}, { env, serviceAccountDir: folder });
    assert.equal((await new HttpClient(http).fetch(`${url}/api/v1/pods`, {})).status, 200);
    assert.throws(
      () => resolveApiAccess({}, { env: {}, serviceAccountDir: folder }),
      /set api_server or kubeconfig_file/,
    );
  }),
);
