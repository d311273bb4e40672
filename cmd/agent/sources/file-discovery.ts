/**
 * Implements `file_sd_configs`: discovers targets from YAML or JSON files that other programs
 * write, in the form `[{targets: […], labels: {…}}]`.
 */
import { tryStat } from "../../../adapters/disk/file-identity.ts";
import { GlobScan } from "../../../adapters/disk/glob.ts";
import { expandTargetGroup } from "../../../core/agent/config/config.ts";
import { asMillis, asStrings, nodeAt, readLabels } from "../../../core/agent/config/values.ts";
import type { Discovery } from "../../../core/agent/target-table.ts";
import type { Item } from "../../../core/config/value.ts";
import { readYaml } from "../../../core/config/yaml.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { errorMessage, type SourceDeps } from "./source.ts";

/** The longest interval between checks for changed files. */
const POLL_MS = 2000;

export class FileDiscovery implements Discovery {
  readonly #settings: Item;
  readonly #deps: SourceDeps;
  /**
   * The targets of each file. `fileVersion` holds its inode, size and modification time, to detect
   * changes.
   */
  readonly #files = new Map<string, { fileVersion: string; targets: Map<string, string>[] }>();
  /**
   * Incremented whenever a file is added, changed or removed, so that callers know to read
   * `targets()` again.
   */
  version = 0;

  constructor(settings: Item, deps: SourceDeps) {
    this.#settings = settings;
    this.#deps = deps;
  }

  targets(): Map<string, string>[] {
    return [...this.#files.values()].flatMap(({ targets }) => targets);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, isOneShot } = this.#deps;
    while (!signal.aborted) {
      await this.#refresh();
      if (isOneShot) return;
      await clock.sleep(
        Math.min(POLL_MS, asMillis(this.#settings["refresh_interval"]) || POLL_MS),
        signal,
      );
    }
  }

  async #refresh(): Promise<void> {
    const scan = new GlobScan();
    const paths = new Set(
      asStrings(this.#settings["files"]).flatMap((pattern) => scan.expand(pattern)),
    );
    for (const path of this.#files.keys())
      if (!paths.has(path) && this.#files.delete(path)) this.version++;
    for (const path of paths) {
      const stat = tryStat(path);
      const cached = this.#files.get(path);
      const fileVersion = `${stat?.ino} ${stat?.size} ${stat?.mtimeMs}`;
      if (fileVersion === cached?.fileVersion) continue;
      const targets = await readTargets(path).catch((error) => {
        this.#deps.logger.log("error", "failed to read a targets file", {
          path,
          error: errorMessage(error),
        });
        return cached?.targets ?? [];
      });
      this.#files.set(path, { fileVersion, targets });
      this.version++;
    }
  }
}

async function readTargets(path: string): Promise<Map<string, string>[]> {
  const { root, problems } = readYaml(await readTextFile(path));
  if (problems[0] !== undefined) throw new Error(`line ${problems[0].line}: ${problems[0].text}`);
  if (root === undefined) return [];
  if (root.kind !== "list") throw new Error("want a list of groups, each with targets and labels");
  return root.items.flatMap((group) => {
    const listed = nodeAt(group, "targets");
    const addresses = (listed?.kind === "list" ? listed.items : []).flatMap((item) =>
      item.kind === "scalar" ? [item.text] : [],
    );
    const targets = expandTargetGroup(addresses, readLabels(nodeAt(group, "labels")));
    return targets.map(({ labels }) => new Map(labels).set("__meta_filepath", path));
  });
}
