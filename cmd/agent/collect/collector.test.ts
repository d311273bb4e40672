/** Tests `serve --collect` as a process, on a mock of Docker, real journal files and log files. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  appendFileSync,
  chmodSync,
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import type { CollectorStatus } from "../../../core/model/collector-status.ts";
import { Random } from "../../../core/sim/random.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { RECORDED_TRACES } from "../../../fixtures/traces/traces.ts";
import { inFolder, program } from "../../testing/process.ts";
import { skipWithout } from "../testing/harness.ts";
import { MockDocker } from "../testing/mock-docker.ts";
import { startPrivateHost, WITHOUT_PRIVATE_HOST } from "../testing/private-host.ts";

const JOURNAL_REMOTE = "/lib/systemd/systemd-journal-remote";
const skip = skipWithout(JOURNAL_REMOTE) || skipWithout("journalctl");
const DAY_MS = 86_400_000;
const OWN_INVOCATION = "cd".repeat(16);
const ALL_SOURCES = [
  "--collect=docker",
  "--collect=journal:./journal",
  "--collect=logs/*.{log,txt}",
];

/** A folder with a Docker socket, a journal, log files and a server whose own log is among them. */
class Host {
  readonly docker = new MockDocker();
  readonly folder: string;
  url = "";
  dockerHost = "";
  stop: (signal?: NodeJS.Signals) => Promise<unknown> = async () => {};
  signal: (signal: NodeJS.Signals) => unknown = () => {};
  #journalEntries = 0;

  constructor(folder: string) {
    this.folder = folder;
    for (const name of ["logs", "journal"]) mkdirSync(join(folder, name));
  }

  readLog(): string {
    return readFileSync(join(this.folder, "logs/lokits.log"), "utf8");
  }

  async start(args: readonly string[], prefix: readonly string[] = []): Promise<void> {
    const log = openSync(join(this.folder, "logs/lokits.log"), "w");
    const { dev, ino } = fstatSync(log);
    const [command, ...rest] = [...prefix, ...program(), "serve", "--listen=0", ...args];
    const env = {
      ...process.env,
      DOCKER_HOST: this.dockerHost || `unix://${this.folder}/docker.sock`,
      JOURNAL_STREAM: `${dev}:${ino}`,
      INVOCATION_ID: OWN_INVOCATION,
    };
    const child = spawn(command!, rest, { cwd: this.folder, env, stdio: ["ignore", log, log] });
    closeSync(log);
    const exited = once(child, "exit");
    this.signal = (signal) => child.kill(signal);
    this.stop = async (signal = "SIGTERM") => {
      child.kill(signal);
      return (await exited)[0];
    };
    await until("the server has started", () => {
      assert.equal(child.exitCode, null, this.readLog());
      this.url = /"lokits started" url="?([^\s"]+)/.exec(this.readLog())?.[1] ?? "";
      return this.url !== "";
    });
  }

  writeJournal(
    lines: readonly string[],
    fields: string,
    { ms = Date.now(), file = "a" } = {},
  ): void {
    const entries = lines.map(
      (line) =>
        `__REALTIME_TIMESTAMP=${ms}000\n__MONOTONIC_TIMESTAMP=${++this.#journalEntries}\n_BOOT_ID=${"ab".repeat(16)}\n${fields.replaceAll(" ", "\n")}\nMESSAGE=${line}\n\n`,
    );
    const input = join(this.folder, "export");
    writeFileSync(input, entries.join(""));
    const output = `--output=${this.folder}/journal/${file}.journal`;
    execFileSync(JOURNAL_REMOTE, [output, input], { stdio: "pipe" });
  }

  async get<T>(path: string, tenant = "shop"): Promise<T> {
    const response = await fetch(this.url + path, { headers: { "X-Scope-OrgID": tenant } });
    assert.equal(response.status, 200);
    return (await response.json()) as T;
  }

  getStatus(tenant?: string): Promise<CollectorStatus> {
    return this.get("/lokits/api/v1/sources", tenant);
  }

  async query(selector = '{job=~".+"}') {
    type Stream = { stream: Record<string, string>; values: [string, string][] };
    const query = new URLSearchParams({ query: selector, since: "30d", limit: "5000" });
    const { data } = await this.get<{ data: { result: Stream[] } }>(
      `/loki/api/v1/query_range?${query}`,
    );
    return data.result.flatMap(({ stream: labels, values }) =>
      values.map(([time, line]) => ({ labels, line, ms: Number(time.slice(0, -6)) })),
    );
  }

  /** Returns the value of an instant query, or 0 if it has none. */
  async evaluate(query: string): Promise<number> {
    const result = await this.get(`/loki/api/v1/query?query=${encodeURIComponent(query)}`);
    return Number(/"value":\[[\d.]+,"(\d+)"/.exec(JSON.stringify(result))?.[1] ?? 0);
  }

  async expectLines(expected: readonly string[], selector?: string): Promise<void> {
    const read = async () => (await this.query(selector)).map(({ line }) => line).sort();
    await until("all lines are stored", async () => {
      await sleep(200);
      return (await read()).length >= expected.length;
    });
    assert.deepEqual(await read(), expected.toSorted());
  }
}

function withHost(use: (host: Host) => Promise<void>): Promise<void> {
  return inFolder(async (folder) => {
    const host = new Host(folder);
    await host.docker.listen(join(folder, "docker.sock"));
    try {
      await use(host);
    } finally {
      await host.stop("SIGKILL");
      host.docker.close();
    }
  });
}

test("existing logs are imported within the retention, with their names and times", { skip }, () =>
  withHost(async (host) => {
    const { docker } = host;
    const labels = { "com.docker.compose.project": "shop", "com.docker.compose.service": "web" };
    docker.start("shop-web-1", { labels });
    docker.start("private", { labels: { "lokits.collect": "false" } });
    docker.write("private", "not wanted\n");
    const keptMs = Date.now() - 2 * DAY_MS;
    for (const ms of [keptMs - 8 * DAY_MS, keptMs]) {
      docker.write("shop-web-1", "served\n", { time: BigInt(ms) * 1_000_000n });
      host.writeJournal(["refused"], "_SYSTEMD_UNIT=sshd@7-10.0.0.1:22.service PRIORITY=3", { ms });
      appendFileSync(
        join(host.folder, "logs/cart.log"),
        `${new Date(ms).toISOString()} twice\n`.repeat(2),
      );
    }
    docker.stop("shop-web-1");
    host.writeJournal(["own output"], `_SYSTEMD_INVOCATION_ID=${OWN_INVOCATION}`);
    await host.start([...ALL_SOURCES, "--collect=./logs", "--retention=7d"]);
    const fileLine = `${new Date(keptMs).toISOString()} twice`;
    await until("the imports end", () => host.readLog().split("imported existing").length === 4);
    await host.expectLines(["served", "refused", fileLine, fileLine]);
    assert.deepEqual(new Set((await host.query()).map(({ ms }) => ms)), new Set([keptMs]));
    await host.expectLines(
      ["served"],
      '{job="docker", container="shop-web-1", compose_project="shop", compose_service="web", service_name="web", stream="stdout"}',
    );
    await host.expectLines(
      ["refused"],
      '{unit="sshd@.service", service_name="sshd", level="error"}',
    );
    await host.expectLines([fileLine, fileLine], '{job="files", service_name="cart"}');
    const { sources } = await host.getStatus();
    assert.deepEqual(
      sources.map(({ state, lines, target_count }) => `${state} ${lines} ${target_count}`),
      ["collecting 1 1", "collecting 1 0", "collecting 2 1"],
    );
    assert.equal(await host.stop(), 0);
    assert.doesNotMatch(host.readLog(), /level=(warn|error)/);
  }),
);

test("every event is stored once through kills, restarts, rotations and removals", { skip }, () =>
  withHost(async (host) => {
    const { docker } = host;
    const random = new Random(1);
    const file = join(host.folder, "logs/cart.log");
    const ledger: string[] = [];
    let eventCount = 0;
    // After a restart, a file's lines get the dates written in them, which the queries must cover.
    const yesterday = new Date(Date.now() - DAY_MS).toISOString().slice(0, 10);
    const redate = (line: string) =>
      line.replace(/\d{4}([-/])\d\d\1\d\d/, (_, separator) => yesterday.replaceAll("-", separator));
    const nextLines = () => {
      const lines = RECORDED_TRACES[eventCount++ % RECORDED_TRACES.length]!.lines.map(redate);
      // A line without a time or a level would continue a record that starts with a time.
      const last = `INFO served ${eventCount} ${"é".repeat(eventCount % 7 === 0 ? 20_000 : 1)}`;
      ledger.push("repeated", "repeated", lines.join("\n").replace(/^\n|\n$/g, ""), last);
      return ["repeated", "repeated", ...lines, last];
    };
    const nextText = () => `${nextLines().join("\n")}\n`;
    const writeEverywhere = (round: number) => {
      const streams = { stdout: nextLines(), stderr: nextLines() };
      const time = BigInt(Date.now()) * 1_000_000n;
      while (streams.stdout.length + streams.stderr.length > 0)
        for (const [stream, lines] of Object.entries(streams))
          if (lines.length > 0) docker.write("web", `${lines.shift()}\n`, { stream, time });
      docker.write("terminal", nextText());
      host.writeJournal(nextLines(), "_SYSTEMD_UNIT=shop.service", { file: `part${round >> 1}` });
      appendFileSync(file, nextText());
    };
    docker.start("web");
    docker.start("terminal", { hasTty: true });
    writeEverywhere(0);
    await host.start(ALL_SOURCES);
    await host.expectLines(ledger);
    for (let round = 0; round < rounds(6); round++) {
      for (let step = random.int(1, 6); step > 0; step--) {
        writeEverywhere(round);
        await sleep(random.int(10, 900));
      }
      if (round % 2 === 0) docker.stop("web");
      else docker.breakConnections();
      if (round % 4 === 1) await fetch(`${host.url}/flush`, { method: "POST" });
      await host.stop(round % 3 === 2 ? "SIGTERM" : "SIGKILL");
      docker.start("web");
      if (round % 3 === 0) renameSync(file, `${file}.${round + 1}`);
      writeEverywhere(round);
      await host.start(ALL_SOURCES);
    }
    docker.start("job");
    docker.write("job", nextText());
    await host.expectLines(ledger);
    await until("it is followed", () => docker.isFollowed("job"));
    docker.write("job", "last words");
    ledger.push("last words");
    docker.remove("job");
    await until("it is gone", async () => (await host.getStatus()).sources[0]!.target_count === 2);
    await host.expectLines(ledger);
    assert.equal(await host.evaluate('sum(count_over_time({job=~".+"}[30d]))'), ledger.length);
  }),
);

test(
  "a missing permission names the remedy, and collecting starts once it is given",
  { skip },
  () =>
    withHost(async (host) => {
      host.docker.start("web");
      host.docker.write("web", "container\n");
      host.writeJournal(["unit"], "PRIORITY=6");
      writeFileSync(join(host.folder, "logs/cart.log"), "file\n");
      const setMode = (mode: number) => {
        for (const name of ["docker.sock", "journal/a.journal", "logs/cart.log"])
          chmodSync(join(host.folder, name), mode);
      };
      setMode(0);
      const obeyModes = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"];
      await host.start(ALL_SOURCES, process.getuid?.() === 0 ? obeyModes : []);
      const areAll = async (isFailing: boolean) =>
        (await host.getStatus()).sources.every(({ state }) => (state === "failing") === isFailing);
      await until("all sources fail", () => areAll(true));
      const { sources } = await host.getStatus();
      for (const [index, group] of ["docker", "systemd-journal", "adm"].entries()) {
        assert.match(sources[index]!.last_error!.message, new RegExp(`usermod -aG ${group} `));
        await until("it is logged", () => host.readLog().includes(`usermod -aG ${group} `));
      }
      setMode(0o600);
      await host.expectLines(["container", "unit", "file"]);
      await until("no source fails", () => areAll(false));
    }),
);

test("lines and status belong to the collector's tenant, a long line is split, and rejected lines are reported", () =>
  withHost(async (host) => {
    host.docker.start("web");
    host.docker.write("web", `kept\n${`${"é".repeat(1100)}\n`.repeat(2)}`);
    const longName = "a".repeat(101);
    host.docker.start(longName);
    host.docker.write(longName, "rejected\n");
    const limits = ["-distributor.max-line-size=1001", "-validation.max-length-label-value=100"];
    const tenant = ["-auth.enabled", "--collect.tenant=shop", ...limits];
    await host.start(["--collect=docker", "--collect=./absent.log", ...tenant]);
    await host.expectLines([
      "kept",
      ...[500, 500, 100, 500, 500, 100].map((size) => "é".repeat(size)),
    ]);
    await until("the error is known", async () => "last_error" in (await host.getStatus()));
    assert.match((await host.getStatus()).last_error!.message, /label value too long/i);
    assert.deepEqual(await host.getStatus("bank"), { sources: [] });
    await until("it is logged", () => /no file matches yet.*absent\.log/.test(host.readLog()));
  }));

test("a file's lines from a downtime are not older than it, and a link to the file adds none", () =>
  withHost(async (host) => {
    const file = join(host.folder, "logs/app-1.log");
    const write = (text: string) => {
      const line = `${new Date(Date.now() - 6 * 3_600_000).toISOString().slice(0, 19)}Z ${text}`;
      appendFileSync(file, `${line}\n${line}\n`);
      return [line, line];
    };
    const imported = write("imported");
    for (const link of ["active.log", "current.log"])
      symlinkSync(file, join(host.folder, "logs", link));
    await host.start(["--collect=./logs"]);
    await host.expectLines(imported);
    const stopMs = Date.now();
    await host.stop();
    const later = write("written in the downtime");
    await host.start(["--collect=./logs"]);
    await host.expectLines([...imported, ...later]);
    for (const { labels, line, ms } of await host.query()) {
      assert.equal(labels["filename"], file);
      // A file's time may lag behind the clock by some milliseconds.
      assert.equal(ms > stopMs - 1000, later.includes(line));
    }
  }));

test(
  "generated units share a name, others keep theirs, and no source takes all streams",
  { skip },
  () =>
    withHost(async (host) => {
      const id = "3f".repeat(32);
      const units = {
        "_SYSTEMD_UNIT=postgresql@15-main.service": "postgresql@15-main.service",
        "_SYSTEMD_UNIT=docker-registry.service": "docker-registry.service",
        "_SYSTEMD_USER_UNIT=init.scope USER_UNIT=sync.service": "sync.service",
        "_SYSTEMD_UNIT=systemd-coredump@0-55-0.service COREDUMP_UNIT=shop.service": "shop.service",
        [`_SYSTEMD_UNIT=init.scope UNIT=var-lib-docker-${id}-merged.mount`]: "var-lib-docker.mount",
      };
      for (const [fields, unit] of Object.entries(units)) host.writeJournal([unit], fields);
      const further = Array.from({ length: 25 }, (_, index) => `app${index}`);
      for (const name of further) host.writeJournal([name], `_SYSTEMD_UNIT=${name}.service`);
      await host.start([...ALL_SOURCES, "-ingester.max-global-streams-per-user=20"]);
      await host.expectLines([...Object.values(units), ...further]);
      for (const unit of Object.values(units)) await host.expectLines([unit], `{unit="${unit}"}`);
      await host.expectLines(["var-lib-docker.mount"], `{job="journal"} | unit_name=~".*${id}.*"`);
      await host.expectLines(["app24"], '{overflow="true"} | unit="app24.service"');
      assert.match((await host.getStatus()).sources[1]!.last_error!.message, /too many streams/);
      writeFileSync(join(host.folder, "logs/cart.log"), "file\n");
      await host.expectLines(["file"], '{service_name="cart"}');
    }),
);

test("an unusable Docker address and a server that refuses every line are reported", () =>
  withHost(async (host) => {
    const refusal = [
      "-distributor.ingestion-rate-limit-mb=0.000001",
      "-distributor.ingestion-burst-size-mb=0.001",
    ];
    writeFileSync(join(host.folder, "logs/cart.log"), `${"x".repeat(400)}\n`.repeat(5));
    host.dockerHost = "ssh://docker.invalid";
    await host.start(["--collect=docker", "--collect=./logs", ...refusal]);
    await until("the stall is logged", () => host.readLog().includes("collecting has stalled"));
    const { sources, last_error } = await host.getStatus();
    assert.deepEqual(
      sources.map(({ state }) => state),
      ["failing", "failing"],
    );
    assert.match(sources[0]!.last_error!.message, /want unix:.*forward/);
    assert.match(last_error!.message, /stalled.*rate limit/);
  }));

/** Prints the numbers from `$from` to `$to` at the start of lines of 200 bytes. */
const PRINT_NUMBERS = String.raw`awk -v n=$from -v to=$to 'BEGIN { for (; n <= to; n++) printf "%d %0190d\n", n, 0 }'`;

test(
  "on a private host: Docker, journald and logrotate lose no line in bursts, rotations and kills",
  { skip: WITHOUT_PRIVATE_HOST, timeout: 300_000 },
  () =>
    withHost(async (host) => {
      const { folder } = host;
      await using machine = await startPrivateHost(folder);
      const drivers = {
        local: ["--log-driver=local", "--log-opt=max-size=1m", "--log-opt=max-file=99"],
        json: ["--log-opt=max-size=1m", "--log-opt=max-file=99"],
        damaged: [],
        small: ["--log-opt=max-size=100k", "--log-opt=max-file=2"],
      };
      for (const [name, flags] of Object.entries(drivers)) {
        const script = `while :; do
        [ -f /shared/${name} ] && read from to < /shared/${name} && ${PRINT_NUMBERS} && rm /shared/${name}
        sleep 0.1
      done`;
        await machine.runContainer(name, script, "--stop-timeout=0", ...flags);
      }
      const written = new Map<string, number>();
      const nextRange = (name: string, lines: number) => {
        const from = written.get(name) ?? 0;
        written.set(name, from + lines);
        return { from: `${from + 1}`, to: `${from + lines}` };
      };
      const print = async (name: string, lines: number) => {
        const { from, to } = nextRange(name, lines);
        writeFileSync(`${folder}/order`, `${from} ${to}\n`);
        renameSync(`${folder}/order`, `${folder}/shared/${name}`);
        await until(`${name} has written`, () => !existsSync(`${folder}/shared/${name}`));
      };
      const printOnHost = (name: string, command: string) =>
        execFileSync("sh", ["-c", `${PRINT_NUMBERS} ${command}`], {
          cwd: folder,
          env: { ...process.env, ...nextRange(name, 1000) },
        });
      writeFileSync(`${folder}/rotate.conf`, `${folder}/logs/cart.log {\nrotate 9\ncreate\n}`);
      const writeEverywhere = async (lines: number) => {
        printOnHost("shop", `| logger --socket=${machine.syslogSocket} --tag=shop`);
        printOnHost(
          "cart",
          ">> logs/cart.log && /usr/sbin/logrotate -f -s rotate.state rotate.conf",
        );
        await Promise.all([print("local", lines), print("json", lines), print("damaged", 10)]);
      };
      const expectLedger = async () => {
        for (const [name, lines] of written) {
          const selector = `{service_name="${name}"}`;
          const count = () => host.evaluate(`sum(count_over_time(${selector}[1h]))`);
          await until(
            `${name} has ${lines} lines`,
            async () => (await count()) >= lines || sleep(200, false),
          );
          const sum = `sum(sum_over_time(${selector} | pattern "<n> <_>" | unwrap n [1h]))`;
          assert.deepEqual(
            [await count(), await host.evaluate(sum)],
            [lines, (lines * (lines + 1)) / 2],
            name,
          );
        }
      };
      const sources = [
        `--collect=docker:${machine.dockerSocket}`,
        "--collect=journal:./journal",
        "--collect=./logs",
      ];
      writeFileSync(`${folder}/logs/cart.log`, "");
      await host.start(sources);
      await writeEverywhere(10);
      await print("small", 10);
      await expectLedger();

      // Docker 20.10 repeats the start of the new file to a follower that has kept up.
      for (let lines = 0; lines < 5000; lines += 1000) {
        await Promise.all([print("local", 1000), print("json", 1000)]);
        await expectLedger();
      }
      // It also omits all compressed files if the oldest ends before the second that is read again.
      await sleep(1100);

      // The daemon rotates several files while its follower reads nothing.
      host.signal("SIGSTOP");
      await writeEverywhere(25_000);
      host.signal("SIGCONT");
      await expectLedger();

      await writeEverywhere(10_000);
      await host.stop("SIGKILL");
      assert.deepEqual(host.readLog().match(/.*may be lost.*/g), null);
      await writeEverywhere(10_000);
      await host.start(sources);
      await expectLedger();
      assert.deepEqual(host.readLog().match(/.*may be lost.*/g), null);

      // A power cut leaves zeros in a log.
      await host.stop();
      await machine.docker("stop", "damaged");
      appendFileSync(
        await machine.docker("inspect", "--format={{.LogPath}}", "damaged"),
        `${"\0".repeat(700)}\n`,
      );
      await machine.docker("start", "damaged");
      await print("damaged", 100);
      await print("small", 5000);
      written.delete("small");
      await host.start(sources);
      await expectLedger();
      await print("damaged", 100);
      await expectLedger();
      assert.match(host.readLog(), /log is damaged.*name=damaged/);
      await until("the loss is logged", () =>
        /container may be lost.*name=small/.test(host.readLog()),
      );
    }),
);
