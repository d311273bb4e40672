/**
 * A virtual network in which cluster members can be cut off for fault tests. Each member has its
 * own Linux network namespace, attached to a bridge. The test process and the bridge also run in a
 * new namespace, so the host's network is untouched and everything disappears with the processes.
 */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";

const IN_NAMESPACE_VARIABLE = "HAS_OWN_NETWORK";
/**
 * The bridge's address, at which members reach this process and shared servers such as memcached.
 */
export const BRIDGE_ADDRESS = "10.77.0.1";

export class Network {
  /**
   * For each member, the PID of a placeholder process that keeps the member's namespace alive
   * across restarts.
   */
  readonly #namespacePids = new Map<string, number>();

  private constructor() {}

  /**
   * Re-executes this program in a new network namespace. The call returns only in that child; the
   * parent exits with the child's status.
   */
  static async open(names: readonly string[]): Promise<Network> {
    if (process.env[IN_NAMESPACE_VARIABLE] === undefined) {
      const asRoot = process.getuid?.() === 0 ? [] : ["--map-root-user"];
      const env = { ...process.env, [IN_NAMESPACE_VARIABLE]: "1", NO_PROXY: "*", no_proxy: "*" };
      const { status, error } = spawnSync("unshare", ["--net", ...asRoot, ...process.argv], {
        stdio: "inherit",
        env,
      });
      if (error !== undefined) throw error;
      process.exit(status ?? 1);
    }
    runIpCommands(
      [],
      "link set lo up",
      "link add name hub type bridge",
      `addr add ${BRIDGE_ADDRESS}/24 dev hub`,
    );
    // Give the bridge a fixed MAC address. By default it borrows that of a link, and changes it
    // when the link is detached.
    runIpCommands([], "link set hub address 02:00:00:00:00:01 up");
    const network = new Network();
    for (const name of names) await network.#add(name);
    return network;
  }

  // Members get consecutive addresses after the bridge's, starting at 10.77.0.2.
  hostOf(name: string): string {
    return BRIDGE_ADDRESS.replace(/1$/, `${2 + [...this.#namespacePids.keys()].indexOf(name)}`);
  }

  /** Returns the command prefix that runs a program in a member's namespace. */
  enter(name: string): readonly string[] {
    return ["nsenter", "--net", `--target=${this.#namespacePids.get(name)}`];
  }

  /** Silently drops a member's packets, or reconnects it. */
  cut(name: string, isCut: boolean): void {
    runIpCommands(
      [],
      `link set link${this.#namespacePids.get(name)} ${isCut ? "nomaster" : "master hub"}`,
    );
  }

  async #add(name: string): Promise<void> {
    // `cat` exits when its stdin closes, and therefore with this process.
    const placeholder = spawn("unshare", ["--net", "cat"]);
    // Once `cat` echoes the newline, its namespace exists.
    placeholder.stdin.write("\n");
    await once(placeholder.stdout, "data");
    const pid = placeholder.pid!;
    this.#namespacePids.set(name, pid);
    runIpCommands(
      [],
      `link add name link${pid} type veth peer name eth0 netns ${pid}`,
      `link set link${pid} master hub up`,
    );
    runIpCommands(
      this.enter(name),
      "link set lo up",
      "link set eth0 up",
      `addr add ${this.hostOf(name)}/24 dev eth0`,
    );
  }
}

/**
 * Runs `ip` commands in the namespace that the prefix enters. An empty prefix means this process's
 * namespace.
 */
function runIpCommands(commandPrefix: readonly string[], ...commands: readonly string[]): void {
  const [program, ...args] = [...commandPrefix, "ip", "-batch", "-"];
  execFileSync(program!, args, { input: commands.join("\n") });
}
