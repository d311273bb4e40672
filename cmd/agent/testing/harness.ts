/**
 * The harness for agent tests: a temporary log file, a fake push server, and helpers that run
 * agents between them.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { TestCertificates } from "../../../adapters/runtime/bun/testing/certificates.ts";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import { inFolder } from "../../testing/process.ts";
import { FakePushServer } from "./push-server.ts";
import { buildConfig, type RunningAgent, startAgent, type TestConfig } from "./running-agent.ts";

export interface Harness {
  readonly folder: string;
  /** The path of `app.log` in the folder, which the agent tails by default. */
  readonly logPath: string;
  readonly server: FakePushServer;
  /** Runs an agent until `use` completes. */
  withAgent(
    use: (running: RunningAgent) => Promise<void>,
    overrides?: Partial<TestConfig>,
  ): Promise<void>;
  /** Runs an agent with `-once`, and returns its warnings and errors. */
  runAgentOnce(overrides?: Partial<TestConfig>): Promise<readonly string[]>;
  /** Waits for lines to arrive, and asserts that they are exactly these, in any order. */
  expectLines(...lines: readonly string[]): Promise<void>;
}

export async function withHarness(run: (harness: Harness) => Promise<void>): Promise<void> {
  await inFolder(async (folder) => {
    const server = new FakePushServer();
    const harness: Harness = {
      folder,
      logPath: join(folder, "app.log"),
      server,
      withAgent: async (use, overrides) => {
        const agent = await startAgent(buildConfig({ url: server.url, folder, ...overrides }));
        try {
          await use(agent);
        } finally {
          await agent.stop();
        }
      },
      runAgentOnce: async (overrides) => {
        const agent = await startAgent(buildConfig({ url: server.url, folder, ...overrides }), {
          isOneShot: true,
        });
        await agent.ended;
        return agent.messages;
      },
      expectLines: async (...lines) => {
        await until(lines.join(" "), () => server.lines.length >= lines.length);
        assert.deepEqual(server.received().sort(), [...lines].sort());
      },
    };
    try {
      await run(harness);
    } finally {
      await server.stop();
    }
  });
}

export const sleep = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

/** Returns the address on which the agent's first source listens. */
export function getListenAddress({ agent }: RunningAgent): string {
  return new Map(agent.targets()[0]!.details).get("address")!;
}

/** Returns a skip reason if the program is not installed, otherwise false. */
export function skipWithout(program: string): string | false {
  return Bun.which(program) === null && `there is no ${program}`;
}

/** Writes `ca.pem`, and `own.pem` with `own.key`, which are valid for both client and server. */
export function writeCertificates(folder: string): { ca: string; cert: string; key: string } {
  const certificates = new TestCertificates(folder);
  certificates.createAuthority("ca");
  certificates.issue("own", "ca");
  return { ca: certificates.text("ca.pem"), ...certificates.readKeyPair("own") };
}

export function formatTlsConfig(folder: string): string {
  return `{ca_file: ${folder}/ca.pem, cert_file: ${folder}/own.pem, key_file: ${folder}/own.key}`;
}
