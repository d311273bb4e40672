/**
 * Runs the code blocks of a page in bash, in a temporary folder, as a reader would. Only ports,
 * absolute paths and bucket addresses are changed. docs/design/testing.md lists the blocks' options.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { stripVTControlCharacters } from "node:util";
import { inFolder, program } from "../../../cmd/testing/process.ts";
import { TOOLS_DIR } from "../../integration/emulator.ts";
import { freePort } from "../../integration/free-port.ts";
import { type CodeBlock, codeBlocks, ROOT } from "./pages.ts";
import { matchesShownOutput } from "./shown-output.ts";

export const MINIO_DIR = join(TOOLS_DIR, "minio/bin");
/**
 * This is shorter than the test runner's timeout, so that the servers of a stuck script are still
 * killed.
 */
export const TIMEOUT_MS = 110_000;
/** The ports that the manual's examples listen on. */
const PORTS = ["3100", "3200", "7946", "9000", "9080", "9095"];
const ALERTMANAGER_PORT = "9093";
/** A program that would reach an outside service or change this machine. */
const OUTSIDE_CLIENT =
  /(?:^|[|;&(]) *(?:aws|az|docker|eksctl|gcloud|gh|helm|kubectl|npm|npx|skopeo|ssh|sudo|systemctl) .*/gm;
/** A server that the reader leaves running in another terminal. */
const FOREGROUND_SERVER =
  /^(?=lokits (?:serve|demo --serve)\b)(?!(?:.*\\\n)*.*(?:&|-verify-config))/gm;

/** Such a server runs until the page starts the next one. Its log is in server.log. */
const SHELL_FUNCTIONS = `
stop_server() { if [ -n "$last_server" ]; then kill $last_server; wait $last_server; fi; last_server=; }
start_server() {
  stop_server
  "$@" > server.log 2>&1 & last_server=$!
  until url=$(grep -m1 -oE '(started" url=|The demo is at )http://[0-9.:]+' server.log) && curl -fs -o /dev/null "http\${url#*http}/ready"; do
    kill -0 $last_server || { cat server.log >&2; exit 1; }
    sleep 0.2
  done
}`;

/** What a test adds to a page. Each value is a shell script, in which $ROOT is the repository. */
export interface PageSetup {
  /** Creates what the page assumes, such as log files or a running server. */
  readonly before?: string;
  /** Runs before the first block that contains the key, for what the page describes in words. */
  readonly at?: Readonly<Record<string, string>>;
  /** Checks the outcome. */
  readonly after?: string;
  /** Fills in what the reader must supply, such as a webhook's URL. */
  readonly edit?: (script: string) => string;
  readonly timeoutMs?: number;
}

/** Returns whether a block is a command that can run without outside services. */
export function isRunnable({ info }: CodeBlock): boolean {
  return /^sh\b(?! needs \w)/.test(info);
}

/**
 * Asserts that the page's commands succeed and print what it shows. A fake Alertmanager appends
 * the alerts that it receives to alerts.json.
 */
export function runPage(page: string, setup: PageSetup): Promise<void> {
  return inFolder(async (cwd) => {
    const blocks = codeBlocks(page);
    await using receiver = createServer(async (request, response) => {
      await writeFile(join(cwd, "alerts.json"), await readText(request), { flag: "a" });
      response.end();
    });
    await once(receiver.listen(0, "127.0.0.1"), "listening");
    const ports = new Map<string, string>();
    for (const port of PORTS) ports.set(port, String(await freePort()));
    ports.set(ALERTMANAGER_PORT, String((receiver.address() as AddressInfo).port));

    const script = localize(toScript(blocks, setup), cwd, ports);
    const { code, trace } = await runBash(script, cwd, `127.0.0.1:${ports.get("3100")}`, setup);
    receiver.closeAllConnections();

    const problems = await compareOutputs(blocks, cwd, ports);
    if (code !== 0) problems.push(`The script ended with ${code}:\n${trace.slice(-3000)}`);
    assert.ok(problems.length === 0, `${page}\n${problems.join("\n\n")}`);
  });
}

function toScript(blocks: readonly CodeBlock[], setup: PageSetup): string {
  const pending = new Map(Object.entries(setup.at ?? {}));
  const steps = blocks.flatMap((block, index) => {
    if (block.file === undefined && !isRunnable(block)) return [];
    const added = Array.from(pending).filter(([key]) => block.text.includes(key));
    for (const [key] of added) pending.delete(key);
    return [...added.map(([, step]) => step), toStep(block, blocks[index + 1], `.output/${index}`)];
  });
  assert.deepEqual([...pending.keys()], [], "the page has no such commands");
  const script = [setup.before ?? "", ...steps, setup.after ?? ""]
    .join("\n")
    .replaceAll("npx lokits", "lokits")
    .replaceAll(FOREGROUND_SERVER, "start_server ");
  return setup.edit?.(script) ?? script;
}

function toStep({ info, text, file }: CodeBlock, next: CodeBlock | undefined, output: string) {
  if (file !== undefined) return `cat > ${file} <<'END'\n${text}END`;
  const shown = next?.info.split(" ") ?? [];
  const redirect = `> ${output}${shown.includes("part") ? " 2>&1" : ""}`;
  const saved = `cat > .command <<'END'\n${text}END\n`;
  if (info === "sh endless")
    return `${saved}code=0; timeout 4 bash -e .command ${redirect} || code=$?; [ $code = 124 ]`;
  const inTerminal = shown.includes("terminal");
  const command = inTerminal
    ? `script -qec 'stty cols 120; bash -e .command' /dev/null ${redirect}`
    : `{\n${text}} ${redirect}`;
  const exitCode = /exit=(\d+)/.exec(info)?.[1];
  const step = exitCode ? `code=0; ${command} || code=$?; [ $code = ${exitCode} ]` : command;
  return inTerminal ? saved + step : step;
}

/** Points the script at the test's own folder and ports, and asserts that it reaches nothing else. */
function localize(script: string, cwd: string, ports: ReadonlyMap<string, string>): string {
  const local = script
    .replaceAll(/\b\d{4}\b/g, (number) => ports.get(number) ?? number)
    .replaceAll(/\b(0\.0\.0\.0|localhost):/g, "127.0.0.1:")
    .replaceAll(/(?<=[ '=]|file:\/\/)\/(?=(?:srv|var\/log|var\/lib|backup)\b)/g, `${cwd}/`)
    .replaceAll(/s3:\/\/([\w-]+)(\?[^'\s]*)?/g, `file://${cwd}/buckets/$1`);
  assert.deepEqual(local.match(/https?:\/\/(?!127\.0\.0\.\d|\$)[^\s'"]+/g), null);
  assert.deepEqual(local.match(OUTSIDE_CLIENT), null, "mark the block as `sh needs …`");
  return local;
}

async function runBash(
  script: string,
  cwd: string,
  address: string,
  { timeoutMs = TIMEOUT_MS }: PageSetup,
) {
  await mkdir(join(cwd, ".output"));
  await mkdir(join(cwd, "bin"));
  await writeFile(join(cwd, "bin/lokits"), `#!/bin/sh\nexec '${program().join("' '")}' "$@"\n`, {
    mode: 0o755,
  });
  // The trace has a descriptor of its own, so that it stays out of the captured output.
  const prelude = `${SHELL_FUNCTIONS}\nexec 9>&2; BASH_XTRACEFD=9; set -ex -o pipefail`;
  const shell = spawn("bash", ["-c", `${prelude}\n${script}`], {
    cwd,
    detached: true,
    timeout: timeoutMs,
    stdio: ["ignore", "ignore", "pipe"],
    env: {
      PATH: `${cwd}/bin:${MINIO_DIR}:${process.env["PATH"]}`,
      HOME: cwd,
      ROOT,
      TZ: "UTC",
      NO_COLOR: "1",
      PAGER: "cat",
      LOKI_ADDR: `http://${address}`,
      LOKITS_LISTEN: address,
      DOCKER_HOST: `unix://${cwd}/docker.sock`,
      MINIO_BROWSER: "off",
      MINIO_UPDATE: "off",
      AWS_EC2_METADATA_DISABLED: "true",
    },
  });
  const trace = readText(shell.stderr);
  const [code] = await once(shell, "exit");
  try {
    process.kill(-shell.pid!, "SIGKILL");
  } catch {
    // The page left no background process.
  }
  return { code: code as number | null, trace: await trace };
}

async function compareOutputs(
  blocks: readonly CodeBlock[],
  cwd: string,
  ports: ReadonlyMap<string, string>,
): Promise<string[]> {
  const problems: string[] = [];
  for (const [index, { info, text }] of blocks.entries()) {
    const [language, ...options] = info.split(" ");
    if (language !== "output") continue;
    const raw = await readFile(join(cwd, `.output/${index - 1}`), "utf8").catch(() => "(not run)");
    // A terminal's progress line is overwritten after a carriage return.
    let printed = stripVTControlCharacters(raw)
      .replaceAll("\r\n", "\n")
      .replaceAll(/^[^\n]*\r/gm, "")
      .replaceAll(`file://${cwd}/buckets/`, "s3://")
      .replaceAll(cwd, "");
    for (const [shown, used] of ports) printed = printed.replaceAll(`:${used}`, `:${shown}`);
    if (!matchesShownOutput(text, printed, options))
      problems.push(`$ ${blocks[index - 1]!.text}The page shows:\n${text}It printed:\n${printed}`);
  }
  return problems;
}
