/** A cluster of lokits on one machine: each role a process of its own, on ports of 127.0.0.1. */

import { type ChildProcess, spawn } from "node:child_process";
import { mkdir, open, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { freePorts } from "../../scripts/services/free-port.ts";
import { SERVER_ENGINE } from "../program.mjs";
import { memberSettings, merged, type Place, type Settings } from "./member-settings.ts";
import { program } from "./process.ts";

export interface ClusterOptions {
  /** For data, settings and logs. */
  readonly folder: string;
  /** The first of five for each role; free ones when left out. */
  readonly port?: number;
  /** By name; the target is the name without its number. */
  readonly roles: readonly string[];
  /** What all have, as YAML or values: it is merged over what a cluster on one machine needs. */
  readonly settings?: string | Settings;
  /** Lies below that: a configuration for many machines. */
  readonly base?: Settings;
  /** What stands before a member's command. */
  readonly before?: (name: string) => readonly string[];
  /** Where members have networks of their own. */
  readonly network?: {
    hostOf(name: string): string;
    /** What stands before a command that is to run there. */
    enter(name: string): readonly string[];
  };
}

export interface Member {
  readonly name: string;
  readonly url: string;
  readonly child: ChildProcess;
}

export const ALL_ROLES = [
  ...["ingester-0", "ingester-1", "ingester-2", "distributor", "querier", "query-frontend"],
  ...["query-scheduler", "index-gateway", "compactor", "ruler"],
] as const;

const READY_MS = 120_000;

export class TestCluster {
  readonly members = new Map<string, Member>();
  readonly #options: ClusterOptions;
  #firstPort = 0;

  constructor(options: ClusterOptions) {
    this.#options = options;
  }

  /** All at once, until all are ready. */
  async start(): Promise<this> {
    this.#firstPort = this.#options.port ?? (await freePorts(5 * this.#options.roles.length));
    await Promise.all(this.#options.roles.map((name) => this.run(name)));
    await Promise.all(this.#options.roles.map((name) => this.ready(name)));
    return this;
  }

  url(name: string): string {
    const { host, port } = this.#place(name);
    return `http://${host}:${port}`;
  }

  logOf(name: string): string {
    return join(this.#options.folder, `${name}.log`);
  }

  /** Starts one, also again. */
  async run(name: string): Promise<Member> {
    const { folder, roles, network, base = {}, settings = "" } = this.#options;
    const data = join(folder, name);
    await mkdir(join(folder, "store"), { recursive: true });
    await mkdir(data, { recursive: true });
    const file = join(folder, `${name}.yaml`);
    const own = memberSettings(name, { folder, roles, placeOf: (role) => this.#place(role) });
    const all = [base, own, typeof settings === "string" ? (parse(settings) ?? {}) : settings];
    await writeFile(file, stringify(all.reduce(merged), { aliasDuplicateObjects: false }));
    const log = await open(this.logOf(name), "a");
    const before = this.#options.before?.(name) ?? [];
    const [command, ...first] = [...(network?.enter(name) ?? []), ...before, ...program()];
    const child = spawn(command!, [...first, "serve", `-config.file=${file}`], {
      cwd: data,
      env: { ...SERVER_ENGINE, ...process.env },
      stdio: ["ignore", log.fd, log.fd],
    });
    child.once("exit", () => void log.close());
    const member = { name, url: this.url(name), child };
    this.members.set(name, member);
    return member;
  }

  async ready(name: string): Promise<void> {
    const { child, url } = this.members.get(name)!;
    for (const until = Date.now() + READY_MS; ; ) {
      if (child.exitCode !== null)
        throw new Error(`${name} left with ${child.exitCode}: see ${this.logOf(name)}`);
      const answer = await fetch(`${url}/ready`).catch(() => undefined);
      if (answer?.ok) return;
      if (Date.now() > until) {
        throw new Error(`${name} is not ready: ${await answer?.text()}; see ${this.logOf(name)}`);
      }
      await new Promise((done) => setTimeout(done, 100));
    }
  }

  /** Ends one and waits for it. */
  async end(name: string, signal: NodeJS.Signals = "SIGTERM"): Promise<number | null> {
    const { child } = this.members.get(name)!;
    if (child.exitCode !== null || child.signalCode !== null) return child.exitCode;
    const gone = new Promise<number | null>((done) => child.once("exit", done));
    child.kill(signal);
    return await gone;
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    await Promise.all([...this.members.keys()].map((name) => this.end(name, signal)));
  }

  #place(name: string): Place {
    const { network, roles } = this.#options;
    return {
      host: network?.hostOf(name) ?? "127.0.0.1",
      port: this.#firstPort + 5 * roles.indexOf(name),
    };
  }
}
