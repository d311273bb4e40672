/** `lokits rules diff` and `lokits rules sync`: files against the rules of a server, ours or Loki's. */
import { parse } from "node:path";
import { type ArgsDef, type CommandDef, defineCommand } from "citty";
import { printGroup } from "../../core/ruler/rules/print.ts";
import { GroupReader } from "../../core/ruler/rules/read.ts";
import { YamlFields } from "../../core/ruler/rules/yaml-fields.ts";
import { Client } from "../client/client.ts";
import { CLIENT_ARGS } from "../client/client-flags.ts";
import { excerpt } from "../client/response.ts";
import type { Flags } from "../common/flags.ts";
import { print } from "../common/output.ts";
import { terminalText } from "../common/terminal-text.ts";
import { type Change, changedLines, changesOf, type Namespaces } from "./changes.ts";
import { counted, FILES_ARG, type NamedFile, soundRuleFiles, toolFlags } from "./rule-files.ts";

const PATH = "/loki/api/v1/rules";

const syncArgs: ArgsDef = {
  files: FILES_ARG,
  prune: { type: "boolean", description: "Also delete the namespaces that no file has" },
  output: {
    type: "enum",
    alias: "o",
    options: ["default", "jsonl"],
    default: "default",
    description: "How changes are printed",
  },
  ...CLIENT_ARGS,
};
const diffArgs: ArgsDef = {
  ...syncArgs,
  "fail-on-diff": { type: "boolean", description: "Exit code 1 when something differs" },
};

export const diffCommand: CommandDef = defineCommand({
  meta: {
    name: "rules diff",
    description: `Show what sync would change on a server

Examples:
  lokits rules diff rules/ --fail-on-diff`,
  },
  args: diffArgs,
  run: async ({ rawArgs }) => {
    const flags = toolFlags(rawArgs, diffArgs);
    const changes = await plan(flags, new Client(flags));
    for (const change of changes) await show(flags, change, changedLines(change));
    console.error(`${counted(changes.length, "group")} to change`);
    return changes.length > 0 && flags.on("fail-on-diff") ? 1 : 0;
  },
});

export const syncCommand: CommandDef = defineCommand({
  meta: {
    name: "rules sync",
    description: `Synchronise a server's rules with files: shop.yaml is the namespace shop

Examples:
  lokits rules sync rules/ --org-id shop
  lokits rules sync rules/ --prune`,
  },
  args: syncArgs,
  run: async ({ rawArgs }) => {
    const flags = toolFlags(rawArgs, syncArgs);
    const client = new Client(flags);
    const changes = await plan(flags, client);
    for (const change of changes) {
      await apply(client, change);
      await show(flags, change, []);
    }
    console.error(`${counted(changes.length, "group")} changed`);
    return 0;
  },
});

async function plan(flags: Flags, client: Client): Promise<Change[]> {
  const files = await soundRuleFiles(flags.positionals);
  const there = await onServer(client);
  return changesOf(there, inFiles(files, there), { prunes: flags.on("prune") });
}

function inFiles(files: readonly NamedFile[], there: Namespaces): Namespaces {
  const all = new Map<string, Map<string, string>>();
  for (const { path, groups, namespace: own } of files) {
    // In a server's folder a namespace is the whole name of its file.
    const { base, name } = parse(path);
    const namespace = own || (there.has(base) ? base : name);
    const known = all.get(namespace) ?? new Map<string, string>();
    all.set(namespace, known);
    for (const group of groups) {
      if (known.has(group.name))
        throw new Error(
          `${path}: another file has the group ${group.name} of namespace ${namespace} too`,
        );
      known.set(group.name, printGroup(group));
    }
  }
  return all;
}

async function onServer(client: Client): Promise<Namespaces> {
  const text = await client.send(PATH, {}).then(
    (response) => response.text(),
    (error) => {
      if (/no rule groups found/.test(String(error))) return "";
      throw error;
    },
  );
  const yaml = new YamlFields(text, { isStrict: false });
  const reader = new GroupReader(yaml, text);
  const all = yaml
    .entries(yaml.root, "namespaces")
    .map(
      ({ key, value }) =>
        [
          key,
          new Map(reader.groups(value).map((group) => [group.name, printGroup(group)])),
        ] as const,
    );
  if (yaml.problems.some(({ kind }) => kind !== "rule"))
    throw new Error(`the server's answer is no list of rules: ${excerpt(text)}`);
  return new Map(all);
}

async function apply(client: Client, { action, namespace, group, after }: Change): Promise<void> {
  // Servers decode names twice, and a part of a path that is only dots would name another route.
  const part = (name: string) =>
    encodeURIComponent(name.replace(/[%/]/g, encodeURIComponent).replace(/^\.(?=\.?$)/, "%2E"));
  try {
    if (action === "delete")
      await client.send(`${PATH}/${part(namespace)}/${part(group)}`, { method: "DELETE" });
    else
      await client.send(`${PATH}/${part(namespace)}`, {
        method: "POST",
        body: after,
        headers: { "Content-Type": "application/yaml" },
      });
  } catch (cause) {
    const [said] = (cause as Error).message.split(" attempts remaining");
    const cure = /rule local store/.test(said!)
      ? "; the server only reads its folder of rules, unless ruler.storage.local.writable is set"
      : "";
    throw new Error(`${action} ${namespace}/${group}: ${said}${cure}`, { cause });
  }
}

async function show(flags: Flags, change: Change, details: readonly string[]): Promise<void> {
  if (flags.text("output") === "jsonl") await print([JSON.stringify(change)]);
  else
    await print(
      [`${change.action} ${change.namespace}/${change.group}`, ...details].map(terminalText),
    );
}
