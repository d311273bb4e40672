/**
 * `lokits rules diff` and `lokits rules sync`: compare rule files with a lokits or Loki server, and
 * update it.
 */

import { parse } from "node:path";
import type { ArgsDef } from "citty";
import { pluralize } from "../../../core/lib/text/pluralize.ts";
import { GroupReader } from "../../../core/ruler/rules/parse.ts";
import { printGroup } from "../../../core/ruler/rules/print.ts";
import { YamlFields } from "../../../core/ruler/rules/yaml-fields.ts";
import { Client } from "../../client/client.ts";
import { CLIENT_ARGS, parseClientOptions } from "../../client/client-flags.ts";
import { excerpt } from "../../client/response.ts";
import { escapeForTerminal } from "../../platform/terminal-escape.ts";
import type { Flags } from "../../terminal/flags.ts";
import { print, REPORT_OUTPUT_ARG } from "../../terminal/output.ts";
import { defineFlagCommand } from "../define-command.ts";
import { FILES_ARG, type RuleFileWithPath, readValidRuleFiles } from "./rule-files.ts";

const PATH = "/loki/api/v1/rules";

const syncArgs: ArgsDef = {
  files: FILES_ARG,
  prune: { type: "boolean", description: "Also delete namespaces that are not in the files" },
  output: REPORT_OUTPUT_ARG,
  ...CLIENT_ARGS,
};
const diffArgs: ArgsDef = {
  ...syncArgs,
  "fail-on-diff": { type: "boolean", description: "Exit code 1 when something differs" },
};

export const diffCommand = defineFlagCommand({
  description: `Show what sync would change on a server

Examples:
  lokits rules diff rules/ --fail-on-diff`,
  args: diffArgs,
  run: async (flags) => {
    const changes = await planChanges(flags, new Client(parseClientOptions(flags)));
    for (const change of changes) await printChange(flags, change, formatDiff(change));
    console.error(`${pluralize(changes.length, "group")} to change`);
    return changes.length > 0 && flags.isEnabled("fail-on-diff") ? 1 : 0;
  },
});

export const syncCommand = defineFlagCommand({
  description: `Synchronise a server's rules with files: shop.yaml is the namespace shop

Examples:
  lokits rules sync rules/ --org-id shop
  lokits rules sync rules/ --prune`,
  args: syncArgs,
  run: async (flags) => {
    const client = new Client(parseClientOptions(flags));
    const changes = await planChanges(flags, client);
    for (const change of changes) {
      await applyChange(client, change);
      await printChange(flags, change, []);
    }
    console.error(`${pluralize(changes.length, "group")} changed`);
    return 0;
  },
});

async function planChanges(flags: Flags, client: Client): Promise<Change[]> {
  const files = await readValidRuleFiles(flags.positionals);
  const current = await fetchNamespaces(client);
  return diffNamespaces(current, groupByNamespace(files, current), {
    prunes: flags.isEnabled("prune"),
  });
}

function groupByNamespace(files: readonly RuleFileWithPath[], current: Namespaces): Namespaces {
  const namespaces = new Map<string, Map<string, string>>();
  for (const { path, groups, namespace: declared } of files) {
    // Unless the file declares a namespace, `shop.yaml` is the namespace `shop`. If the server
    // already has a namespace `shop.yaml`, as it does for a file in its rule directory, use that
    // instead.
    const { base, name } = parse(path);
    const namespace = declared || (current.has(base) ? base : name);
    const byName = namespaces.get(namespace) ?? new Map<string, string>();
    namespaces.set(namespace, byName);
    for (const group of groups) {
      if (byName.has(group.name))
        throw new Error(
          `${path}: another file has the group ${group.name} of namespace ${namespace} too`,
        );
      byName.set(group.name, printGroup(group));
    }
  }
  return namespaces;
}

async function fetchNamespaces(client: Client): Promise<Namespaces> {
  const text = await client.send(PATH, {}).then(
    (response) => response.text(),
    (error) => {
      // A server without rules responds with an error.
      if (/no rule groups found/.test(String(error))) return "";
      throw error;
    },
  );
  const yaml = new YamlFields(text, { isStrict: false });
  const reader = new GroupReader(yaml, text);
  const namespaces = new Map<string, Map<string, string>>();
  for (const { key, value } of yaml.entries(yaml.root, "namespaces")) {
    const groups = reader.readGroups(value);
    namespaces.set(key, new Map(groups.map((group) => [group.name, printGroup(group)])));
  }
  // An invalid rule on the server is tolerated, so that sync can replace it. Any other problem
  // means a malformed response.
  if (yaml.problems.some(({ kind }) => kind !== "rule"))
    throw new Error(`the server's response is not a list of rules: ${excerpt(text)}`);
  return namespaces;
}

async function applyChange(
  client: Client,
  { action, namespace, group, after }: Change,
): Promise<void> {
  // Servers URL-decode names twice, so `%` and `/` are encoded twice. The names `.` and `..` are
  // escaped too, because URL normalization would remove them.
  const encodeSegment = (name: string) =>
    encodeURIComponent(name.replace(/[%/]/g, encodeURIComponent).replace(/^\.(?=\.?$)/, "%2E"));
  try {
    if (action === "delete")
      await client.send(`${PATH}/${encodeSegment(namespace)}/${encodeSegment(group)}`, {
        method: "DELETE",
      });
    else
      await client.send(`${PATH}/${encodeSegment(namespace)}`, {
        method: "POST",
        body: after,
        headers: { "Content-Type": "application/yaml" },
      });
  } catch (cause) {
    // Drop the client's retry count from the message.
    const [message] = (cause as Error).message.split(" attempts remaining");
    const hint = /rule local store/.test(message!)
      ? "; the server's rule directory is read-only unless ruler.storage.local.writable is set"
      : "";
    throw new Error(`${action} ${namespace}/${group}: ${message}${hint}`, { cause });
  }
}

async function printChange(
  flags: Flags,
  change: Change,
  details: readonly string[],
): Promise<void> {
  if (flags.text("output") === "jsonl") await print([JSON.stringify(change)]);
  else
    await print(
      [`${change.action} ${change.namespace}/${change.group}`, ...details].map(escapeForTerminal),
    );
}

/** Maps namespace, then group name, to the group's YAML. */
type Namespaces = ReadonlyMap<string, ReadonlyMap<string, string>>;

interface Change {
  readonly action: "create" | "update" | "delete";
  readonly namespace: string;
  readonly group: string;
  /**
   * The group's YAML on the server (`before`) and in the files (`after`), or "" where it does not
   * exist.
   */
  readonly before: string;
  readonly after: string;
}

/**
 * Returns the changes that turn `current` into `desired`. Deletes come last, so that an interrupted
 * sync never removes a rule before creating its replacement.
 */
function diffNamespaces(
  current: Namespaces,
  desired: Namespaces,
  { prunes }: { prunes: boolean },
): Change[] {
  const changes: Change[] = [];
  for (const [namespace, groups] of desired) {
    for (const [group, after] of groups) {
      const before = current.get(namespace)?.get(group) ?? "";
      if (before !== after)
        changes.push({
          action: before === "" ? "create" : "update",
          namespace,
          group,
          before,
          after,
        });
    }
  }
  for (const [namespace, groups] of current) {
    if (!prunes && !desired.has(namespace)) continue;
    for (const [group, before] of groups) {
      if (!desired.get(namespace)?.has(group))
        changes.push({ action: "delete", namespace, group, before, after: "" });
    }
  }
  return changes;
}

/**
 * Splits both versions into the group header and individual rules, and formats those that differ as
 * `-` and `+` lines.
 */
function formatDiff({ before, after }: Change): string[] {
  const oldBlocks = splitBeforeRules(before);
  const newBlocks = splitBeforeRules(after);
  const removed = oldBlocks.filter((block) => !newBlocks.includes(block));
  const added = newBlocks.filter((block) => !oldBlocks.includes(block));
  return [...markLines("-", removed), ...markLines("+", added)];
}

function splitBeforeRules(groupYaml: string): string[] {
  // Each rule is a YAML list item that is indented by four spaces.
  return groupYaml.split(/^(?= {4}- )/m).filter((block) => block !== "");
}

function markLines(sign: string, blocks: readonly string[]): string[] {
  const lines = blocks.flatMap((block) => block.trimEnd().split("\n"));
  return lines.map((line) => `  ${sign} ${line}`);
}
