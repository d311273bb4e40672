/**
 * Tests the syslog source with real rsyslog and syslog-ng senders, which read only the test's own
 * file.
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { homedir, machine } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect as connectTls } from "node:tls";
import { WITHOUT_OPENSSL } from "../../../adapters/runtime/bun/testing/certificates.ts";
import {
  formatTlsConfig,
  getListenAddress,
  skipWithout,
  withHarness,
  writeCertificates,
} from "../testing/harness.ts";

const RSYSLOG = "/usr/sbin/rsyslogd";
/** .ci/run unpacks syslog-ng here, because Debian cannot install it alongside rsyslog. */
const SYSLOG_NG = join(homedir(), ".cache/lokits/syslog-ng");
const LINES = Array.from({ length: 40 }, (_, index) => `order ${index}: "päid" [ok]`);

type Transport = "tcp" | "udp" | "tls";

function buildSourceConfig(transport: Transport, folder: string, extraSettings = ""): string {
  const transportSetting =
    transport === "tls"
      ? `tls_config: ${formatTlsConfig(folder)}`
      : `listen_protocol: ${transport}`;
  return `syslog: {listen_address: "127.0.0.1:0", use_incoming_timestamp: true, ${transportSetting}, ${extraSettings}}
  relabel_configs: [{action: labelmap, regex: "__syslog_message_(app_name|severity|facility|sd_.*)"}]`;
}

/**
 * Runs the program that `start` spawns to forward LINES from `app.log`, and checks what arrives.
 */
function testSender(
  transport: Transport,
  start: (folder: string, port: string) => ChildProcess,
): Promise<void> {
  return withHarness(async ({ folder, logPath, withAgent, expectLines, server }) => {
    if (transport === "tls") writeCertificates(folder);
    writeFileSync(logPath, `${LINES.join("\n")}\n`);
    await withAgent(
      async (running) => {
        const sender = start(folder, getListenAddress(running).split(":")[1]!);
        const exit = once(sender, "exit");
        await Promise.race([expectLines(...LINES), exit]).finally(() => sender.kill("SIGKILL"));
        await exit;
      },
      { source: buildSourceConfig(transport, folder) },
    );
    assert.deepEqual(
      server.received('{app_name="shop", facility="local3", severity="warning"}'),
      LINES,
    );
    // The sender's timestamp must be within ten minutes of now.
    assert.ok(Math.abs(Number(server.lines[0]!.time) / 1e6 - Date.now()) < 600_000);
  });
}

const RFC5424_TEMPLATE = 'template="RSYSLOG_SyslogProtocol23Format"';
/** Each case has a transport, a description, and extra settings for rsyslog's forwarding action. */
const RSYSLOG_CASES: readonly (readonly [Transport, string, string])[] = [
  ["tcp", "RFC 5424 with octet counting", `${RFC5424_TEMPLATE} TCP_Framing="octet-counted"`],
  ["tcp", "RFC 3164 with newlines", ""],
  ["udp", "RFC 5424", RFC5424_TEMPLATE],
  [
    "tls",
    "RFC 5424",
    `${RFC5424_TEMPLATE} StreamDriver="gtls" StreamDriverMode="1" StreamDriverAuthMode="x509/certvalid"`,
  ],
];

for (const [transport, form, action] of RSYSLOG_CASES) {
  test(
    `rsyslog over ${transport}, ${form}`,
    { skip: skipWithout(RSYSLOG) || WITHOUT_OPENSSL },
    () =>
      testSender(transport, (folder, port) => {
        const files = Object.entries(
          transport === "tls" ? { CA: "ca.pem", Cert: "own.pem", Key: "own.key" } : {},
        );
        const tls = files.map(
          ([kind, name]) => `DefaultNetstreamDriver${kind}File="${folder}/${name}"`,
        );
        writeFileSync(
          `${folder}/conf`,
          `global(workDirectory="${folder}" processInternalMessages="on" localHostname="web" ${tls.join(" ")})
module(load="imfile")
input(type="imfile" file="${folder}/app.log" tag="shop:" facility="local3" severity="warning")
local3.* action(type="omfwd" target="127.0.0.1" port="${port}" protocol="${transport === "udp" ? transport : "tcp"}" ${action})\n`,
        );
        return spawn(RSYSLOG, ["-n", "-f", `${folder}/conf`, "-i", `${folder}/pid`], {
          stdio: ["ignore", "ignore", "inherit"],
        });
      }),
  );
}

// syslog-ng's `syslog` driver sends RFC 5424, and its `network` driver RFC 3164.
for (const [transport, driver] of [
  ["tcp", "syslog"],
  ["tcp", "network"],
  ["udp", "network"],
  ["tls", "syslog"],
] as const) {
  const program = `${SYSLOG_NG}/usr/sbin/syslog-ng`;
  test(
    `syslog-ng over ${transport}, ${driver}()`,
    { skip: skipWithout(program) || WITHOUT_OPENSSL },
    () =>
      testSender(transport, (folder, port) => {
        const tls = `tls(ca-file("${folder}/ca.pem") cert-file("${folder}/own.pem") key-file("${folder}/own.key"))`;
        writeFileSync(
          `${folder}/conf`,
          `@version: 3.38
options { use-dns(no); dns-cache(no); };
log {
  source { file("${folder}/app.log" flags(no-parse) program-override("shop") default-facility(local3) default-priority(warning)); };
  destination { ${driver}("127.0.0.1" port(${port}) transport("${transport}") ${transport === "tls" ? tls : ""}); };
};\n`,
        );
        const fileFlags = ["-f", "conf", "-R", "persist", "-p", "pid", "-c", "control"].map(
          (item) => (item.startsWith("-") ? item : join(folder, item)),
        );
        const libraries = [
          "usr/lib/syslog-ng",
          `usr/lib/${machine()}-linux-gnu`,
          `lib/${machine()}-linux-gnu`,
        ];
        return spawn(
          program,
          ["-F", "--no-caps", `--module-path=${SYSLOG_NG}/usr/lib/syslog-ng/3.38`, ...fileFlags],
          {
            env: {
              ...process.env,
              LD_LIBRARY_PATH: libraries.map((item) => join(SYSLOG_NG, item)).join(":"),
            },
            stdio: ["ignore", "ignore", "inherit"],
          },
        );
      }),
  );
}

test("text without a priority is kept, and continues the message before it", () =>
  withHarness(async ({ folder, withAgent, expectLines, server }) => {
    await withAgent(
      async (running) => {
        const socket = connect(Number(getListenAddress(running).split(":")[1]), "127.0.0.1");
        const long = "z".repeat(12_000);
        socket.end(`plain\n<14>1 2026-01-02T03:04:05Z - - - - [a@1 b="c"] l1\nl1\n<14>${long}`);
        await expectLines("plain", "l1", "l1", long);
        assert.match(running.meter.print(), /promtail_syslog_target_parsing_errors_total 2\n/);
      },
      { source: buildSourceConfig("tcp", folder, "label_structured_data: true") },
    );
    assert.deepEqual(server.received('sd_a_1_b="c"'), ["l1", "l1"]);
    // This is l1's own timestamp, 2026-01-02T03:04:05Z.
    const times = server.lines.filter(({ line }) => line === "l1").map(({ time }) => time);
    assert.deepEqual(times, [1767323045_000_000_000n, 1767323045_000_000_001n]);
  }));

test("a message that no rule gives a label is kept under the job's name", () =>
  withHarness(async ({ withAgent, expectLines, server }) => {
    const source = `syslog: {listen_address: "127.0.0.1:0"}
  relabel_configs:
  - {source_labels: [__syslog_message_app_name], regex: noise, action: drop}
  - {source_labels: [__syslog_message_hostname], target_label: host}`;
    await withAgent(
      async (running) => {
        const socket = connect(Number(getListenAddress(running).split(":")[1]), "127.0.0.1");
        socket.end(
          "<14>1 - - noise - - - dropped\n<14>1 - - - - - - nameless\n<14>1 - a - - - - named\n",
        );
        await expectLines("nameless", "named");
      },
      { source },
    );
    assert.deepEqual(server.received("job="), ["nameless"]);
  }));

test("with a CA, a sender without a certificate is rejected", { skip: WITHOUT_OPENSSL }, () =>
  withHarness(async ({ folder, withAgent, expectLines }) => {
    const { ca, ...keyPair } = writeCertificates(folder);
    await withAgent(
      async (running) => {
        const connectOptions = {
          host: "127.0.0.1",
          port: Number(getListenAddress(running).split(":")[1]),
          ca,
        };
        await new Promise((done) =>
          connectTls(connectOptions)
            .on("error", done)
            .on("close", done)
            .resume()
            .end("<14>stranger\n"),
        );
        connectTls({ ...connectOptions, ...keyPair })
          .on("error", () => {})
          .end("<14>known\n");
        await expectLines("known");
      },
      { source: buildSourceConfig("tls", folder) },
    );
  }),
);
