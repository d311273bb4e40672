/**
 * Fills every secret setting with random text and checks that none leaks into a page, log, metric,
 * response or error.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import * as fc from "fast-check";
import { stringify } from "yaml";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { ConfigError } from "../../core/config/config-error.ts";
import type { KeyDefinition } from "../../core/config/key-definition.ts";
import { buildKeyTree, KEYS, type Key, keysIn } from "../../core/config/keys.ts";
import { loadConfig } from "../../core/config/load.ts";
import { inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

const SEED = 20_260_101;
const BASE_CONFIG = `auth_enabled: false
common: {path_prefix: ./data, replication_factor: 1, instance_addr: 127.0.0.1}
ingester: {lifecycler: {ring: {kvstore: {store: inmemory}}}}
storage_config: {filesystem: {directory: ./data/chunks}}
schema_config:
  configs: [{from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: i_, period: 24h}}]
`;

type ConfigTree = { [name: string]: unknown };

function setPath(root: ConfigTree, path: string, value: unknown): void {
  const names = path.split(".");
  let block = root;
  for (const name of names.slice(0, -1)) block = (block[name] ??= {}) as ConfigTree;
  block[names.at(-1)!] = value;
}

/** Formats that some secrets need in order to pass validation. */
const SECRET_FORMATS: Readonly<Record<string, (secret: string) => unknown>> = {
  password_hash: (secret) => `$argon2id$v=19$m=65536,t=2,p=1$${secret}$${secret}`,
  session_secret: (secret) => secret.repeat(4),
  sha256: (secret) => Buffer.from(secret.padEnd(32)).toString("hex").slice(0, 64),
};

/**
 * Builds a configuration with a generated value in every secret setting, and returns those values
 * too.
 */
function buildSecretConfig(nextSecret: () => string): { root: ConfigTree; secrets: string[] } {
  const root: ConfigTree = {};
  const secrets: string[] = [];
  const recordSecret = (text: string) => {
    secrets.push(text);
    return text;
  };
  const newSecret = () => recordSecret(nextSecret());
  // Returns a value with a new secret in it, or undefined if the setting cannot hold one.
  const secretValue = ({ path, type }: Pick<Key, "path" | "type">): unknown => {
    // The path of a webhook is its secret.
    if (type === "secret" && path.endsWith("_url")) return `https://localhost/${newSecret()}`;
    if (type === "secret") {
      const shape = SECRET_FORMATS[path.split(".").at(-1)!] ?? ((text: string) => text);
      return recordSecret(String(shape(nextSecret())));
    }
    if (type === "url") return `https://user:${newSecret()}@localhost/x`;
    // Tokens appear in URLs as the user name and as a query parameter.
    if (type === "string" && path.endsWith("_url")) {
      const user = recordSecret(encodeURIComponent(nextSecret()));
      const token = recordSecret(encodeURIComponent(nextSecret()));
      return `https://${user}@localhost/x?token=${token}`;
    }
    return undefined;
  };
  // Builds one entry of a setting that maps names to blocks.
  const buildItem = (rows: readonly KeyDefinition[]): ConfigTree => {
    const item: ConfigTree = {};
    for (const key of keysIn(buildKeyTree(rows))) {
      const value = secretValue(key);
      if (value !== undefined) setPath(item, key.path, value);
    }
    return item;
  };
  for (const key of KEYS.values()) {
    // The listener would try to load the value as its TLS key.
    if (key.path.includes("http_tls_config")) continue;
    // `common.storage` allows only one store.
    if (/^common\.storage\.(?!s3\.)/.test(key.path)) continue;
    const { path, type } = key;
    const value = secretValue(key);
    if (value !== undefined) setPath(root, path, value);
    else if (typeof type === "object" && "map" in type) {
      const item = buildItem(type.map);
      if (Object.keys(item).length > 0) setPath(root, path, { [`of ${path}`]: item });
    }
  }
  // Add by hand the secrets that the loop does not reach, and the settings that validation
  // requires.
  const grants = { read: ["*"] };
  setPath(root, "auth.users", [
    {
      name: "u",
      password_hash: recordSecret(String(SECRET_FORMATS["password_hash"]!(nextSecret()))),
      ...grants,
    },
  ]);
  setPath(root, "auth.tokens", [
    { sha256: recordSecret(String(SECRET_FORMATS["sha256"]!(nextSecret()))), ...grants },
  ]);
  setPath(root, "auth.jwt.issuer", "https://issuer.example");
  setPath(root, "auth.jwt.audience", ["a"]);
  setPath(root, "auth.oidc.issuer", "https://issuer.example");
  setPath(root, "auth.oidc.client_id", "lokits");
  // Validation rejects credentials in this URL.
  setPath(root, "auth.oidc.ui_url", "https://logs.example");
  setPath(root, "auth.oidc.read", grants.read);
  setPath(root, "ruler.remote_write.clients", {
    one: {
      url: `http://u:${newSecret()}@h/`,
      basic_auth: { password: newSecret() },
    },
  });
  setPath(root, "storage_config.azure", { account_key: newSecret() });
  setPath(root, "storage_config.swift", { password: newSecret() });
  setPath(root, "storage_config.gcs", { service_account: newSecret() });
  setPath(root, "kafka_config", { sasl_password: newSecret() });
  setPath(root, "chunk_store_config.chunk_cache_config.redis", {
    password: newSecret(),
  });
  return { root, secrets };
}

/** Checks each secret verbatim, URL-encoded, in base64 and as a 12-character substring. */
function assertHidden(text: string, secrets: readonly string[], source: string): void {
  for (const secret of secrets) {
    for (const shown of [secret, encodeURIComponent(secret), btoa(secret), secret.slice(2, 14)]) {
      const index = text.indexOf(shown);
      const excerpt = text.slice(Math.max(0, index - 200), index + 60);
      assert.equal(index, -1, `${source} shows ${shown}: ${excerpt}`);
    }
  }
}

/** Generates secrets that may start with a character that is special in YAML. */
const SECRET_ARBITRARY = fc.stringMatching(
  /^[A-Za-z0-9*&!%@`|>#?:,{}[\]"'-][A-Za-z0-9+/=*&%]{16,24}$/,
);

test("printed configurations and errors redact secrets", async () => {
  await fc.assert(
    fc.property(
      fc.iterator(SECRET_ARBITRARY, { minLength: Infinity }),
      fc.constantFrom("", "servr: {a: 1}\n", "server: {log_level: loud}\n", "target: [1]\n"),
      fc.constantFrom("quoted", "raw"),
      async (stream, invalidYaml, form) => {
        const { root, secrets } = buildSecretConfig(() => stream.next().value!);
        let text = BASE_CONFIG + invalidYaml;
        // The base and the secret configuration share some blocks, so they cannot be concatenated.
        text = stringify(merge(parseYaml(text), root), { lineWidth: 0 });
        // Without quotes, many secrets are invalid YAML or parse as another type. The resulting
        // errors must not leak them.
        if (form === "raw") text = text.replace(/: "([^"\\]*)"$/gm, ": $1");
        try {
          const loaded = await loadConfig({
            args: ["-config.file=c", ...(invalidYaml === "" ? [] : ["-verify-config"])],
            readFile: async () => text,
            env: {},
          });
          for (const mode of ["all", "diff", "defaults"] as const) {
            assertHidden(await loaded.text(mode), secrets, mode);
          }
          assertHidden(loaded.warnings.join("\n"), secrets, "a warning");
          // Loading may succeed only if no mistake was added.
          assert.equal(invalidYaml, "");
        } catch (error) {
          if (!(error instanceof ConfigError)) throw error;
          const shown = error.message;
          assertHidden(shown, secrets, `an error of ${form} ${invalidYaml}`);
        }
      },
    ),
    { seed: SEED, numRuns: 40 },
  );
});

test("a running server leaks no secret in pages, logs or error responses", async () => {
  const texts = await fc.sample(fc.stringMatching(/^[A-Za-z0-9]{24}$/), {
    seed: SEED,
    numRuns: 300,
  });
  const { root, secrets } = buildSecretConfig(() => texts.pop()!);
  await inFolder(async (cwd) => {
    const file = join(cwd, "c.yaml");
    await Bun.write(file, stringify(merge(parseYaml(BASE_CONFIG), root), { lineWidth: 0 }));
    const flags = ["-print-config-stderr", "-log-config-reverse-order", "-log.level=debug"];
    const args = [`-config.file=${file}`, "-server.http-listen-address=127.0.0.1", ...flags];
    const verified = await lokits(["serve", ...args, "-verify-config"], { cwd });
    assert.equal(verified.code, 0, verified.stderr);
    assertHidden(verified.stderr + verified.stdout, secrets, "-verify-config");

    const server = await startServer([...args, "-auth.open-paths=/ready,/metrics,/config"], {
      cwd,
    });
    // Two of the secrets are also sent as wrong credentials, which must not be echoed or logged.
    const presented = secrets.slice(0, 2);
    const paths = [
      "/config",
      "/config?mode=diff",
      "/config?mode=defaults",
      "/metrics",
      "/services",
      "/ready",
      "/ring",
      "/memberlist",
      "/log_level",
      "/loki/api/v1/labels",
      "/loki/api/v1/push",
      "/none",
      "/config/tenant/v1/limits",
      "/loki/api/v1/drilldown-limits",
      "/loki/api/v1/rules",
    ];
    for (const path of paths) {
      for (const method of ["GET", "POST"]) {
        for (const authorization of [
          undefined,
          ...presented.flatMap((text) => [`Bearer ${text}`, `Basic ${btoa(`u:${text}`)}`]),
        ]) {
          const headers = authorization === undefined ? {} : { Authorization: authorization };
          const response = await fetch(server.url + path, { method, headers });
          const shown = [...response.headers].join() + (await response.text());
          assertHidden(shown, secrets, `${method} ${path}`);
        }
      }
    }
    const metrics = await (await fetch(`${server.url}/metrics`)).text();
    assertHidden(metrics, secrets, "/metrics");
    await server.stop();
    assert.match(server.log(), /sign-in refused/);
    assertHidden(server.log(), secrets, "the log");
  });
});

function parseYaml(text: string): ConfigTree {
  return Bun.YAML.parse(text) as ConfigTree;
}

/** Deep-merges `right` over `left`. */
function merge(left: ConfigTree, right: ConfigTree): ConfigTree {
  const out = { ...left };
  for (const [name, value] of Object.entries(right)) {
    const existing = out[name];
    const areBothObjects = [existing, value].every(
      (side) => typeof side === "object" && side !== null && !Array.isArray(side),
    );
    out[name] = areBothObjects ? merge(existing as ConfigTree, value as ConfigTree) : value;
  }
  return out;
}

test("errors from an unreachable store do not leak the secrets in its URL", async () => {
  const texts = await fc.sample(fc.stringMatching(/^[A-Za-z0-9]{24}$/), {
    seed: SEED + 1,
    numRuns: 20,
  });
  const nextText = () => texts.shift()!;
  const key = nextText();
  const secret = nextText();
  const token = nextText();
  const signature = nextText();
  const requestToken = nextText();
  const proxy = nextText();
  const flag = nextText();
  // `key` is left out, because an access key ID is not a secret.
  const secrets = [secret, token, signature, requestToken, proxy, flag];
  await inFolder(async (cwd) => {
    const file = join(cwd, "c.yaml");
    const base = parseYaml(BASE_CONFIG.replace("object_store: filesystem", "object_store: s3"));
    const overrides = {
      storage_config: {
        aws: {
          s3: `s3://${key}:${secret}@127.0.0.1:1/bucket`,
          s3forcepathstyle: true,
          insecure: true,
          backoff_config: { max_retries: 1, max_period: "10ms" },
        },
      },
      frontend: { downstream_url: `http://${token}@127.0.0.1:1/?sig=${signature}` },
      analytics: { proxy_url: `http://user:${proxy}@127.0.0.1:1` },
    };
    await Bun.write(file, stringify(merge(base, overrides), { lineWidth: 0 }));
    const flags = ["-print-config-stderr", "-log.level=debug", "-log.format=json"];
    const byFlag = ["-ruler.storage.s3.secret-access-key", flag];
    const server = await startServer([`-config.file=${file}`, ...flags, ...byFlag], { cwd });
    await pushLines(server.url, { a: "b" }, [[BigInt(Date.now()) * 1_000_000n, "x"]]);
    await fetch(`${server.url}/flush`, { method: "POST" });
    const params = `access_token=${requestToken}&X-Amz-Signature=${requestToken}&api_key=${requestToken}`;
    for (const path of [
      "/config",
      "/config?mode=diff",
      "/metrics",
      "/services",
      "/ready",
      "/ring",
      "/debug/pprof/",
      "/debug/pprof/cmdline",
      "/debug/pprof/heap?debug=1",
      `/loki/api/v1/query_range?query={a="b"}&${params}`,
      `/loki/api/v1/labels?${params}`,
      `/loki/api/v1/series?match[]={a="b"}&${params}`,
      `/loki/api/v1/index/stats?query={a="b"}&${params}`,
      `/loki/api/v1/tail?query={a&${params}`,
      `/none?${params}`,
    ]) {
      const headers = {
        Authorization: `Bearer ${requestToken}`,
        "Proxy-Authorization": `Basic ${requestToken}`,
      };
      const response = await fetch(server.url + path, { headers });
      assertHidden([...response.headers].join() + (await response.text()), secrets, path);
    }
    // Both the store query and the flush fail and are logged.
    const isFailureLogged = () =>
      server
        .log()
        .split("\n")
        .some((line) => /"level":"(warn|error)"/.test(line) && /127\.0\.0\.1/.test(line));
    await until("a failure is in the log", isFailureLogged);
    assert.match(server.log(), /access_token=\*{8}/);
    await server.stop("SIGKILL");
    assertHidden(server.log(), secrets, "the log");
  });
});
