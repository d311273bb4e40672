/** The pods of fixtures/promtail/pods.json under the relabelling of promtail's chart, with every path in the test's folder. */
import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { WITHOUT_OPENSSL } from "../../../../adapters/bun/testing/certificates.ts";
import { until } from "../../../../adapters/bun/testing/until.ts";
import type { Pod } from "../../../../core/agent/sources/pod-labels.ts";
import { labelsOf, printLabels } from "../../../../core/labels/labels.ts";
import { HttpClient } from "../../../common/http-client.ts";
import { certificatesIn, given, type World } from "../testing/given.ts";
import { KubernetesApi } from "../testing/kubernetes-api.ts";
import { accessOf } from "./kubernetes-access.ts";

interface Recorded {
  readonly name: string;
  readonly config: string;
  readonly pods: readonly Pod[];
  readonly files: Readonly<Record<string, string | { link: string; text: string }>>;
  readonly streams: readonly { stream: Record<string, string>; values: [string, string][] }[];
  readonly positions: string;
  readonly metrics: readonly string[];
}

const TEXT = readFileSync(
  join(import.meta.dirname, "../../../../fixtures/promtail/pods.json"),
  "utf8",
);
const skip = WITHOUT_OPENSSL;

function withApi(use: (api: KubernetesApi, world: World) => Promise<void>): Promise<void> {
  return given(async (world) => {
    const api = new KubernetesApi(certificatesIn(world.folder));
    writeFileSync(join(world.folder, "token"), "first\n");
    await use(api, world).finally(() => api.stop());
  });
}

for (const [index, { name }] of (JSON.parse(TEXT) as Recorded[]).entries()) {
  test(`recorded pods: ${name}`, { skip }, () =>
    withApi(async (api, { folder, run, server }) => {
      const recorded = (JSON.parse(TEXT.replaceAll("/var/l", `${folder}/l`)) as Recorded[])[index]!;
      for (const [path, file] of Object.entries(recorded.files)) {
        const { link, text } = typeof file === "string" ? { link: path, text: file } : file;
        for (const each of [path, link]) mkdirSync(dirname(each), { recursive: true });
        writeFileSync(link, text);
        if (link !== path) symlinkSync(link, path);
      }
      api.pods = recorded.pods;
      const access = `api_server: "${api.url}", bearer_token_file: ${folder}/token, tls_config: {ca_file: ${folder}/ca.pem}`;
      const source = recorded.config
        .slice(recorded.config.indexOf("pipeline_stages"))
        .replace("role: pod", `role: pod, ${access}`);
      const [start, count] = [
        BigInt(Date.now() - 1000) * 1_000_000n,
        recorded.streams.flatMap(({ values }) => values).length,
      ];
      await run(
        async ({ agent }) => {
          await until("all came", () => server.lines.length >= count);
          const printed = agent.printMetrics().split("\n");
          assert.deepEqual(
            recorded.metrics.filter((line) => !printed.includes(line)),
            [],
          );
        },
        { source },
      );
      for (const { stream, values } of recorded.streams) {
        const own = server.lines.filter(({ labels }) => labels === printLabels(labelsOf(stream)));
        assert.deepEqual(
          own.map(({ time, line }) => [time > start ? "now" : `${time}`, line]),
          values,
        );
      }
      assert.equal(server.lines.length, count);
      assert.equal(readFileSync(join(folder, "positions.yaml"), "utf8"), recorded.positions);
    }),
  );
}

test(
  "by a kubeconfig: pods come and go, the token changes, the watch ends and expires",
  { skip },
  () =>
    withApi(async (api, { folder, run, came }) => {
      const pod = (name: string): Pod => {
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
      await run(
        async ({ agent }) => {
          await until("a watch", () => api.isWatched);
          assert.equal(api.asked[0]!.searchParams.get("resourceVersion"), "0");
          const first = pod("a");
          api.tell("ADDED", first);
          api.tell("DELETED", first);
          await came("of a");
          await until("it is gone", () => agent.targets().length === 0);
          api.tell("BOOKMARK", { metadata: { resourceVersion: "600" } });
          writeFileSync(join(folder, "token"), (api.token = "second"));
          api.endWatch();
          await until("the next watch", () => api.isWatched);
          assert.match(
            api.asked.at(-1)!.href,
            /namespaces\/shop\/pods\?fieldSelector=spec.nodeName.*resourceVersion=600/,
          );
          api.pods = [first, { ...pod("b"), status: { phase: "Failed" } }];
          api.tell("ERROR", { kind: "Status", code: 410 });
          await came("of a", "of b");
        },
        { source },
      );
    }),
);

test("in a pod the server is asked with the files of the service account", { skip }, () =>
  withApi(async (api, { folder }) => {
    copyFileSync(join(folder, "ca.pem"), join(folder, "ca.crt"));
    const env = { KUBERNETES_SERVICE_HOST: "127.0.0.1", KUBERNETES_SERVICE_PORT: api.url.port };
    const { url, http } = accessOf({}, { env, account: folder });
    assert.equal((await new HttpClient(http).fetch(`${url}/api/v1/pods`, {})).status, 200);
    assert.throws(
      () => accessOf({}, { env: {}, account: folder }),
      /set api_server or kubeconfig_file/,
    );
  }),
);
