import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { stringify } from "yaml";
import { Child } from "../../scripts/harness/processes.ts";
import { freePorts } from "../../scripts/integration/free-port.ts";
import { SERVER_ENGINE } from "../program.mjs";
import {
  type ClusterLayout,
  type MemberAddress,
  memberSettings,
  mergeSettings,
  type Settings,
} from "./member-settings.ts";
import { program } from "./process.ts";

/** The command line of a server, without its settings. */
export interface Program {
  readonly command: readonly string[];
  /** Defaults, which the variables of this process override. */
  readonly env: Readonly<Record<string, string>>;
}

export interface ClusterOptions {
  /** The directory for the members' data, configuration files and logs. */
  readonly folder: string;
  /**
   * The first port. Each member reserves five consecutive ports. By default, free ones are chosen.
   */
  readonly port?: number | undefined;
  /** Member names. A member's target is its name without the numeric suffix. */
  readonly roles: readonly string[];
  /** Settings for all members. They override the generated ones. */
  readonly settings?: Settings;
  /** A base configuration, such as a production one, that the generated settings override. */
  readonly base?: Settings;
  /**
   * Generates a member's settings in place of `memberSettings`. A list is taken as flags, for a
   * server without a configuration file.
   */
  readonly configure?: (name: string, layout: ClusterLayout) => Settings | string[];
  /** By default, lokits as the tests run it. */
  readonly program?: Program | undefined;
  /** Returns a wrapper command to put in front of the member's command line. */
  readonly before?: (name: string) => readonly string[];
  /** Set if each member has its own network. */
  readonly network?: {
    hostOf(name: string): string;
    /** Returns the command prefix that enters the member's network. */
    enter(name: string): readonly string[];
  };
}

export interface Member {
  readonly name: string;
  readonly url: string;
  readonly child: Child;
}

export const ALL_ROLES = [
  "ingester-0",
  "ingester-1",
  "ingester-2",
  "distributor",
  "querier",
  "query-frontend",
  "query-scheduler",
  "index-gateway",
  "compactor",
  "ruler",
] as const;

const PORTS_PER_MEMBER = 5;

export class TestCluster {
  readonly members = new Map<string, Member>();
  /** What members run when they next start. */
  program: Program;
  readonly #options: ClusterOptions;
  readonly #ports = new Map<string, number>();
  #usedPorts = 0;

  constructor(options: ClusterOptions) {
    this.#options = options;
    this.program = options.program ?? { command: [...program(), "serve"], env: SERVER_ENGINE };
  }

  /** Starts all members concurrently and waits until they are ready. */
  async start(): Promise<this> {
    const { roles } = this.#options;
    await this.assignPorts(...roles);
    await Promise.all(roles.map((name) => this.run(name)));
    await Promise.all(roles.map((name) => this.ready(name)));
    return this;
  }

  /** Adds members, or gives stopped ones a new address, as a new pod would have. */
  async assignPorts(...names: string[]): Promise<void> {
    const { port } = this.#options;
    const count = PORTS_PER_MEMBER * names.length;
    const first = port === undefined ? await freePorts(count) : port + this.#usedPorts;
    this.#usedPorts += count;
    for (const [index, name] of names.entries())
      this.#ports.set(name, first + PORTS_PER_MEMBER * index);
  }

  /** Leaves a stopped member out of the settings of those that start later. */
  remove(name: string): void {
    this.#ports.delete(name);
    this.members.delete(name);
  }

  url(name: string): string {
    const { host, port } = this.#address(name);
    return `http://${host}:${port}`;
  }

  logPath(name: string): string {
    return join(this.#options.folder, `${name}.log`);
  }

  /** Starts one member, without waiting for it. */
  async run(name: string): Promise<void> {
    const { folder, network, before } = this.#options;
    const cwd = join(folder, name);
    await mkdir(join(folder, "store"), { recursive: true });
    await mkdir(cwd, { recursive: true });
    const wrappers = [...(network?.enter(name) ?? []), ...(before?.(name) ?? [])];
    const command = [...wrappers, ...this.program.command, ...(await this.#configure(name))];
    const env = { ...this.program.env, ...process.env };
    const child = new Child(command, this.logPath(name), { cwd, env });
    this.members.set(name, { name, url: this.url(name), child });
  }

  child(name: string): Child {
    return this.members.get(name)!.child;
  }

  ready(name: string): Promise<void> {
    return this.child(name).ready(`${this.url(name)}/ready`);
  }

  /** Stops one member and waits for its exit. */
  end(name: string, signal: NodeJS.Signals = "SIGTERM"): Promise<number | null> {
    return this.child(name).end(signal);
  }

  async restart(name: string, signal: NodeJS.Signals, whileDown?: () => unknown): Promise<void> {
    await this.end(name, signal);
    await whileDown?.();
    await this.run(name);
    await this.ready(name);
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    await Promise.all([...this.members.keys()].map((name) => this.end(name, signal)));
  }

  /** Writes the member's configuration file, and returns its flags. */
  async #configure(name: string): Promise<string[]> {
    const { folder, base = {}, settings = {}, configure = memberSettings } = this.#options;
    const roles = [...this.#ports.keys()];
    const generated = configure(name, { folder, roles, getAddress: (role) => this.#address(role) });
    if (Array.isArray(generated)) return generated;
    const file = join(folder, `${name}.yaml`);
    const merged = [base, generated, settings].reduce(mergeSettings);
    await writeFile(file, stringify(merged, { aliasDuplicateObjects: false }));
    return [`-config.file=${file}`];
  }

  #address(name: string): MemberAddress {
    return {
      host: this.#options.network?.hostOf(name) ?? "127.0.0.1",
      port: this.#ports.get(name)!,
    };
  }
}
