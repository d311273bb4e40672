/**
 * Runs pages of the manual in bash, as a reader would. Only ports and paths are changed.
 * - An `sh` block is executed.
 * - A YAML block that starts with a file name is saved under that name.
 * - An `output` block is compared with what the previous `sh` block printed.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { test } from "node:test";
import { MockDocker } from "../../../cmd/agent/testing/mock-docker.ts";
import { skipIfMissing } from "../../../cmd/testing/external-programs.ts";
import { inFolder, program } from "../../../cmd/testing/process.ts";
import { TOOLS_DIR } from "../../integration/emulator.ts";
import { freePort } from "../../integration/free-port.ts";
import { WITHOUT_MINIO } from "../../integration/minio.ts";
import { type CodeBlock, codeBlocks, ROOT } from "./pages.ts";

const MINIO = join(TOOLS_DIR, "minio/bin");
/**
 * This is shorter than the test runner's timeout, so that the servers of a stuck script are still
 * killed.
 */
const TIMEOUT_MS = 110_000;

function toScript(blocks: readonly CodeBlock[]): string {
  const steps = blocks.map(({ info, text, file }) => {
    if (file !== undefined) return `cat > ${file} <<'END'\n${text}END\n`;
    if (info === "output") return `diff - .stdout >&2 <<'END'\n${text}END\n`;
    return info === "sh" ? `{\n${text}} > .stdout\n` : "";
  });
  return steps.join("");
}

const scriptForPage = (name: string) => toScript(codeBlocks(`docs/${name}.md`));

/**
 * Runs the steps as one bash script in a temporary folder, and asserts that it succeeds. A fake
 * Alertmanager replaces port 9093 and appends the alerts it receives to alerts.json.
 */
function runWalkthrough(...steps: string[]): Promise<void> {
  return inFolder(async (cwd) => {
    const receiver = createServer(async (request, response) => {
      await writeFile(join(cwd, "alerts.json"), await readText(request), { flag: "a" });
      response.end();
    });
    await once(receiver.listen(0, "127.0.0.1"), "listening");
    const address = `127.0.0.1:${await freePort()}`;
    const script = steps
      .join("\n")
      .replaceAll("127.0.0.1:3100", address)
      .replaceAll("127.0.0.1:9000", `127.0.0.1:${await freePort()}`)
      .replaceAll("127.0.0.1:9093", `127.0.0.1:${(receiver.address() as AddressInfo).port}`)
      .replaceAll(" /var/log", ` ${cwd}/var/log`);
    await mkdir(join(cwd, "bin"));
    await writeFile(join(cwd, "bin/lokits"), `#!/bin/sh\nexec '${program().join("' '")}' "$@"\n`, {
      mode: 0o755,
    });
    const shell = spawn("bash", ["-exo", "pipefail", "-c", script], {
      cwd,
      detached: true,
      timeout: TIMEOUT_MS,
      stdio: ["ignore", "ignore", "pipe"],
      env: {
        PATH: `${cwd}/bin:${MINIO}:${process.env["PATH"]}`,
        HOME: cwd,
        LOKI_ADDR: `http://${address}`,
        LOKITS_LISTEN: address,
        MINIO_BROWSER: "off",
        MINIO_UPDATE: "off",
        AWS_EC2_METADATA_DISABLED: "true",
      },
    });
    const log = readText(shell.stderr);
    const [code] = await once(shell, "exit");
    try {
      process.kill(-shell.pid!, "SIGKILL");
    } catch {
      // The page left no background process.
    }
    receiver.close();
    assert.equal(code, 0, await log);
  });
}

/** Returns a shell command that polls the server until a query finds the line. */
const waitForLine = (selector: string, line: string) =>
  `until curl -sG $LOKI_ADDR/loki/api/v1/query_range --data-urlencode 'query=${selector}' | grep '"${line}"'; do sleep 0.3; done`;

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

test("getting started leads from a container's exception to a message in chat", () =>
  inFolder(async (folder) => {
    const docker = new MockDocker();
    docker.start("shop");
    docker.write("shop", "TypeError: no total\n    at place (shop.js:1:2)\n");
    await runWalkthrough(
      `export DOCKER_HOST=${await docker.listen(join(folder, "docker.sock"))}`,
      scriptForPage("getting-started")
        .replace(/(?<=webhook_url: ).*/, "http://127.0.0.1:9093")
        .replace("lokits hash-password", "echo long-secret | $&"),
      "curl -s -o /dev/null -w '%{http_code}' $LOKI_ADDR/loki/api/v1/labels | grep 401",
      'api() { curl -fsS -u admin:long-secret "$LOKI_ADDR/loki/api/v1/$@"; }',
      `api retention | grep '"period_seconds":2592000,.*"retention_size":1.*"waiting":\\[]'`,
      `api rules/host -H 'Content-Type: application/yaml' -d '${ERROR_RULE}'`,
      "until grep 'TypeError: no total' alerts.json; do sleep 1; done",
    ).finally(() => docker.close());
  }));

test("the tour, backup, agent and sizing walkthroughs run as written", () =>
  runWalkthrough(
    scriptForPage("start/tour"),
    scriptForPage("operate/backup"),
    `lokits query '{app="hello"}' --store copy -o raw | grep -x 'it works'`,
    "mkdir -p /var/log/shop",
    "echo 'from a file' > /var/log/shop/a.log",
    scriptForPage("send/sending-logs"),
    waitForLine('{app="shop"}', "from a file"),
    scriptForPage("deploy/sizing"),
  ));

test(
  "a server on MinIO with retention, authentication, an alert and a restored backup",
  { skip: !existsSync(join(MINIO, "mc")) && WITHOUT_MINIO },
  () =>
    runWalkthrough(
      scriptForPage("start/production"),
      "until grep 'ERROR card declined' alerts.json; do sleep 1; done",
    ),
);

test("the alerting walkthrough runs as written", () =>
  runWalkthrough(scriptForPage("alert/alerting"), "grep Timeouts .stdout"));

test("the monitoring walkthrough runs as written", { skip: skipIfMissing("promtool") }, () =>
  runWalkthrough(
    `cp '${ROOT}/docs/chart/monitoring/rules.yaml' .`,
    scriptForPage("operate/monitoring"),
  ),
);
