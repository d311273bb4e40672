/** Checks what the Helm chart renders, without a cluster. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { parse, parseAllDocuments } from "yaml";
import { VERSION } from "../../../cmd/platform/version.ts";
import { mergeSettings, type Settings } from "../../../cmd/testing/member-settings.ts";
import { loadConfig } from "../../../core/config/load.ts";
import { CHART_DIR } from "../../build/package/chart.ts";
import { StagingDir } from "../../build/package/files.ts";
import { runHelm, WITHOUT_HELM as skip } from "../../integration/helm.ts";
import { codeBlocks, readPage } from "../manual/pages.ts";

const ROLE = "arn:aws:iam::111122223333:role/lokits";
const MINIMAL_VALUES = {
  image: { repository: "registry.example/lokits" },
  s3: { bucket: "logs" },
  serviceAccount: { roleArn: ROLE },
};

const home = new StagingDir();
after(() => home[Symbol.dispose]());

/** Returns the rendered objects by `kind/name`. */
function render(values: Settings) {
  const args = [
    "template",
    "lokits",
    CHART_DIR,
    "--namespace=logs",
    "--kube-version=1.24.17-eks-1",
  ];
  const text = runHelm(home.path, args, mergeSettings(MINIMAL_VALUES, values));
  const objects = parseAllDocuments(text).map((document) => document.toJS());
  return new Map(objects.map((object) => [`${object.kind}/${object.metadata.name}`, object]));
}

function renderConfig(values: Settings): string {
  return render(values).get("Secret/lokits-config").stringData["lokits.yaml"];
}

function load(text: string) {
  return loadConfig({ args: ["-config.file=lokits.yaml"], readFile: async () => text, env: {} });
}

test("the chart has the version of this release", () => {
  const chart = parse(readPage("docs/chart/Chart.yaml"));
  assert.equal(chart.version, VERSION);
  assert.equal(chart.appVersion, VERSION);
});

for (const mode of ["single", "cluster"]) {
  test(`${mode} mode passes helm lint, and its configuration loads without warnings`, {
    skip,
  }, async () => {
    const args = ["lint", "--strict", CHART_DIR];
    assert.match(runHelm(home.path, args, { ...MINIMAL_VALUES, mode }), / 0 chart\(s\) failed/);
    const { config, warnings } = await load(renderConfig({ mode }));
    assert.deepEqual(warnings, []);
    assert.equal(config.text("storage_config.aws.bucketnames"), "logs");
    assert.equal(config.text("ingester.lifecycler.membership"), mode);
    assert.equal(config.number("ingester.lifecycler.ring.replication_factor"), 3);
    assert.equal(config.text("ruler.ring.kvstore.store"), "memberlist");
    assert.ok(config.bool("ruler.enable_sharding"));
  });
}

test("the pods use the IAM role", { skip }, () => {
  const objects = render({});
  const { serviceAccountName } = objects.get("StatefulSet/lokits").spec.template.spec;
  const { annotations } = objects.get(`ServiceAccount/${serviceAccountName}`).metadata;
  assert.deepEqual(annotations, { "eks.amazonaws.com/role-arn": ROLE });
});

test("a structuredConfig for Loki's chart reaches the server unchanged", { skip }, () => {
  const { structuredConfig } = parse(readPage("fixtures/config/reference-values.yaml"));
  const rendered = parse(renderConfig({ structuredConfig, s3: { bucket: "" } }));
  // If every setting is already present, merging them in again changes nothing.
  assert.deepEqual(rendered, mergeSettings(rendered, structuredConfig));
});

test("structuredConfig can turn the chart's settings off, and adds to its tokens", { skip }, () => {
  const structuredConfig = {
    compactor: { retention_enabled: false },
    auth: { tokens: [{ name: "team" }] },
  };
  const { compactor, auth } = parse(renderConfig({ structuredConfig }));
  assert.equal(compactor.retention_enabled, false);
  const names = auth.tokens.map(({ name }: { name: string }) => name);
  assert.deepEqual(names, ["write", "read", "admin", "metrics", "team"]);
});

test("a Secret in secretMounts is mounted under its name", { skip }, () => {
  const { spec } = render({ secretMounts: ["access"] }).get("StatefulSet/lokits").spec.template;
  const mount = spec.containers[0].volumeMounts.at(-1);
  assert.equal(mount.mountPath, "/etc/lokits/secrets/access");
  assert.deepEqual(spec.volumes.at(-1), { name: mount.name, secret: { secretName: "access" } });
});

test("the agent joins stack traces only on request, after its other stages", { skip }, () => {
  const renderText = (agent: object) =>
    JSON.stringify([...render({ agent: { enabled: true, ...agent } }).values()]).replaceAll(
      "\\",
      "",
    );
  assert.doesNotMatch(renderText({}), /stack_traces/);
  assert.match(renderText({ joinStackTraces: true }), /\[\{"cri":.*,\{"stack_traces":\{\}\}\]/);
});

test("the agent takes the usual values, and a parent chart may set `enabled`", { skip }, () => {
  const agent = {
    enabled: true,
    podAnnotations: { team: "logs" },
    extraEnv: [{ name: "TZ", value: "UTC" }],
    extraVolumes: [{ name: "audit", hostPath: { path: "/audit" } }],
    extraVolumeMounts: [{ name: "audit", mountPath: "/audit" }],
  };
  const { metadata, spec } = render({ enabled: true, agent }).get("DaemonSet/lokits-agent").spec
    .template;
  assert.equal(metadata.annotations.team, "logs");
  assert.deepEqual(spec.volumes.slice(-1), agent.extraVolumes);
  assert.deepEqual(spec.containers[0].env.slice(-1), agent.extraEnv);
  assert.deepEqual(spec.containers[0].volumeMounts.slice(-1), agent.extraVolumeMounts);
});

test("with an existing Secret, every rendering is the same", { skip }, () => {
  const values = {
    existingSecret: "mine",
    agent: { enabled: true },
    grafana: { dataSource: { enabled: true } },
  };
  assert.deepEqual(render(values), render(values));
});

test("invalid values are rejected with the name of the value", { skip }, () => {
  const cases: [Settings, RegExp][] = [
    [{ mode: "distributed" }, /mode/],
    [{ bukket: "logs" }, /bukket/],
    [{ cluster: { replicas: 2 } }, /replicas/],
    [{ s3: { bucket: "" } }, /set s3\.bucket/],
    [{ image: { repository: "" } }, /set image\.repository/],
    [{ ingress: { enabled: true } }, /set ingress\.host/],
    [{ serviceAccount: { create: false } }, /roleArn needs serviceAccount\.create/],
    [{ image: { tag: "0.6.0" } }, /older than 0\.7\.0/],
    [{ agent: { enabled: true }, structuredConfig: { auth_enabled: true } }, /tenant_id/],
  ];
  for (const [values, message] of cases) assert.throws(() => render(values), message);
});

test("retention that structuredConfig would override is rejected", { skip }, () => {
  const overrides = [
    { limits_config: { retention_period: "30d" } },
    { compactor: { retention_enabled: false } },
  ];
  for (const structuredConfig of overrides)
    assert.throws(() => render({ retention: "90d", structuredConfig }), /overrides retention/);
});

test("a retention period that was inactive in Loki is not silently applied", { skip }, () => {
  const { structuredConfig } = parse(readPage("fixtures/config/reference-values.yaml"));
  delete structuredConfig.compactor.retention_enabled;
  assert.throws(() => render({ structuredConfig }), /compactor\.retention_enabled/);
});

test("the EKS guide's values for Promtail name the chart's Service and token", { skip }, () => {
  const read = (name: string) =>
    parse(codeBlocks("docs/deploy/eks.md").find(({ file }) => file === name)!.text);
  const objects = render(read("values.yaml"));
  const { config, extraVolumes, extraVolumeMounts } = read("promtail-values.yaml");
  const { metadata, spec } = objects.get("Service/lokits");
  assert.equal(
    new URL(config.clients[0].url).host,
    `${metadata.name}.logs.svc:${spec.ports[0].port}`,
  );
  const { secretName, items } = extraVolumes[0].secret;
  assert.ok(objects.get(`Secret/${secretName}`).data[items[0].key]);
  assert.equal(
    config.clients[0].bearer_token_file,
    `${extraVolumeMounts[0].mountPath}/${items[0].path}`,
  );
});

test("the values in the Kubernetes guides give valid configurations", { skip }, async () => {
  const examples = ["docs/deploy/kubernetes.md", "docs/deploy/eks.md"]
    .flatMap(codeBlocks)
    .filter(({ info, file }) => info === "yaml" && file !== "promtail-values.yaml");
  assert.ok(examples.length >= 3);
  for (const { text } of examples) {
    const { warnings } = await load(renderConfig(parse(text)));
    assert.deepEqual(warnings, []);
  }
});
