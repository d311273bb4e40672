/** A folder with a log, a server that keeps what it gets, and agents between them. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { TestCertificates } from "../../../../adapters/bun/testing/certificates.ts";
import { until } from "../../../../adapters/bun/testing/until.ts";
import { inFolder } from "../../../testing/process.ts";
import { PushTarget } from "./push-target.ts";
import { configOf, type GivenConfig, type RunningAgent, startAgent } from "./running-agent.ts";

export interface World {
  readonly folder: string;
  readonly log: string;
  readonly server: PushTarget;
  /** The agent as it is configured, until `use` is done. */
  run(use: (running: RunningAgent) => Promise<void>, more?: Partial<GivenConfig>): Promise<void>;
  /** A run with `-once`. Returns its warnings and errors. */
  once(more?: Partial<GivenConfig>): Promise<readonly string[]>;
  /** Waits for the lines, in any order between files, and for nothing else. */
  came(...lines: readonly string[]): Promise<void>;
}

export async function given(run: (world: World) => Promise<void>): Promise<void> {
  await inFolder(async (folder) => {
    const server = new PushTarget();
    const world: World = {
      folder,
      log: join(folder, "app.log"),
      server,
      run: async (use, more) => {
        const agent = await startAgent(configOf({ url: server.url, folder, ...more }));
        try {
          await use(agent);
        } finally {
          await agent.stop();
        }
      },
      once: async (more) => {
        const agent = await startAgent(configOf({ url: server.url, folder, ...more }), true);
        await agent.ended;
        return agent.log;
      },
      came: async (...lines) => {
        await until(lines.join(" "), () => server.lines.length >= lines.length);
        assert.deepEqual(server.of().sort(), [...lines].sort());
      },
    };
    try {
      await run(world);
    } finally {
      await server.stop();
    }
  });
}

export const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

/** Where its first source listens. */
export function addressOf({ agent }: RunningAgent): string {
  return new Map(agent.targets()[0]!.details).get("address")!;
}

/** Why a test is skipped; false when it is not. */
export function without(program: string): string | false {
  return Bun.which(program) === null && `there is no ${program}`;
}

/** Writes `ca.pem`, and `own.pem` with `own.key`, which is good for both ends. */
export function certificatesIn(folder: string): { ca: string; cert: string; key: string } {
  const made = new TestCertificates(folder);
  made.authority("ca");
  made.issue("own", "ca");
  return { ca: made.text("ca.pem"), ...made.pair("own") };
}

export function tlsConfigIn(folder: string): string {
  return `{ca_file: ${folder}/ca.pem, cert_file: ${folder}/own.pem, key_file: ${folder}/own.key}`;
}
