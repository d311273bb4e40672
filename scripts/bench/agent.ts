/**
 * Measures the CPU time and memory of the log-shipping agent (`lokits ingest`), against a server
 * that only counts lines. Linux only.
 *
 * Usage: bun scripts/bench/agent.ts SCENARIO [--stages 'cri: {}']
 *
 * - `follow --files 1000 --rate 50000 --seconds 30` tails files that grow by `rate` lines a second
 * in total.
 * - `backfill --mb 1000` reads one large existing file.
 * - `find --files 50000` discovers many files and then idles.
 * - `line --mb 100` reads one huge line.
 */
import { once } from "node:events";
import { appendFileSync, mkdirSync, openSync, writeFileSync, writeSync } from "node:fs";
import { parseArgs } from "node:util";
import { inFolder, spawnLokits } from "../../cmd/testing/process.ts";
import { decodeProto } from "../../core/ingest/codec/decode-proto.ts";
import { snappyDecodeBlock } from "../../core/lib/compress/snappy.ts";
import { lineBytes } from "../../core/model/block.ts";
import { Random } from "../../core/sim/random.ts";
import { cpuMs, peakBytes } from "../harness/processes.ts";

const numberOption = (value: number) => ({ type: "string", default: String(value) }) as const;
const {
  values: flags,
  positionals: [scenario = "follow"],
} = parseArgs({
  allowPositionals: true,
  options: {
    files: numberOption(1000),
    rate: numberOption(50_000),
    seconds: numberOption(30),
    mb: numberOption(1000),
    stages: { type: "string", default: "" },
  },
});
const random = new Random(1);
const hex = (size: number) => Buffer.from(random.bytes(size)).toString("hex");
const LINES = Array.from({ length: 20_000 }, () => {
  const criPrefix = `2026-12-18T10:00:00.${random.int(1e8, 1e9)}Z stdout F`;
  const message = `level=info caller=orders.go:${random.int(1, 400)} msg="order updated"`;
  const fields = `user=user${random.int(0, 500)} took=${random.int(1, 900)}ms trace_id=${hex(16)}`;
  return `${criPrefix} ${message} ${fields}\n`;
});
const written = { lines: 0, bytes: 0 };
const received = { lines: 0, bytes: 0 };

function nextLines(count: number): string {
  let text = "";
  while (count-- > 0) text += LINES[written.lines++ % LINES.length];
  written.bytes += text.length;
  return text;
}

const server = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  fetch: async (request) => {
    for (const { rows } of decodeProto(snappyDecodeBlock(await request.bytes(), 1 << 28))) {
      received.lines += rows.rows;
      // Count one byte per line for the newline that the agent removed.
      received.bytes += lineBytes(rows) + rows.rows;
    }
    return new Response(null, { status: 204 });
  },
});

await inFolder(async (folder) => {
  const paths = createLogsAndConfig(folder);
  const startMs = performance.now();
  // The agent's output goes to this process's standard error, file descriptor 2.
  const agent = spawnLokits(["ingest", `-config.file=${folder}/promtail.yaml`], 2);
  const waitAndReport = async (phase: string, condition: () => boolean) => {
    while (!condition() && agent.exitCode === null) await Bun.sleep(20);
    const cpuSeconds = cpuMs(agent.pid!) / 1000;
    const peakMb = Math.round(peakBytes(agent.pid!) / 1e6);
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
    console.log(`${phase}: ${seconds} s, CPU ${cpuSeconds} s, peak ${peakMb} MB`);
  };
  try {
    // The agent discovers all files before it reads any, so this measures the discovery.
    await waitAndReport(`first lines of ${paths.length} files`, () => received.lines > 0);
    if (scenario === "follow") await appendAtRate(paths);
    const totals = `${written.lines} lines, ${Math.round(written.bytes / 1e6)} MB`;
    await waitAndReport(totals, () =>
      scenario === "line" ? received.bytes >= written.bytes : received.lines >= written.lines,
    );
    if (scenario === "find")
      await Bun.sleep(30_000).then(() => waitAndReport("after 30 idle seconds", () => true));
  } finally {
    if (agent.kill()) await once(agent, "exit");
    await server.stop(true);
  }
});

function createLogsAndConfig(folder: string): string[] {
  const isSingleFile = scenario === "backfill" || scenario === "line";
  const paths = Array.from({ length: isSingleFile ? 1 : Number(flags.files) }, (_, index) => {
    const directory = `${folder}/logs/${Math.floor(index / 100)}`;
    if (index % 100 === 0) mkdirSync(directory, { recursive: true });
    writeFileSync(`${directory}/${index}.log`, nextLines(1));
    return `${directory}/${index}.log`;
  });
  while (isSingleFile && written.bytes < 1e6 * Number(flags.mb)) {
    const text = nextLines(10_000);
    appendFileSync(paths[0]!, scenario === "line" ? text.replaceAll("\n", " ") : text);
  }
  // In the "line" scenario, this supplies the newline that ends the huge line.
  appendFileSync(paths[0]!, nextLines(1));
  writeFileSync(
    `${folder}/promtail.yaml`,
    `server: {http_listen_address: 127.0.0.1, http_listen_port: 0, log_level: warn}
positions: {filename: ${folder}/positions.yaml}
clients: [{url: "${server.url}"}]
scrape_configs:
- pipeline_stages: [${flags.stages}]
  static_configs: [{labels: {job: bench, __path__: "${folder}/logs/**/*.log"}}]`,
  );
  return paths;
}

/** Appends to each file five times a second. */
async function appendAtRate(paths: readonly string[]): Promise<void> {
  const files = paths.map((path) => openSync(path, "a"));
  const startMs = performance.now();
  for (let tick = 1; tick <= 5 * Number(flags.seconds); tick++) {
    for (const file of files) writeSync(file, nextLines(Number(flags.rate) / 5 / files.length));
    await Bun.sleep(Math.max(0, startMs + 200 * tick - performance.now()));
  }
}
