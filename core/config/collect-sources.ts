/** Parses and validates the values of `--collect`. */
import { quote } from "../lib/go/quote.ts";
import { checkTenant } from "../model/tenant.ts";
import type { Config } from "./config.ts";
import { rolesOf, splitTargets } from "./targets.ts";

export interface CollectSource {
  readonly kind: "docker" | "journal" | "files";
  /** The value as it was given. */
  readonly name: string;
  /** The daemon's address, the journal's directory or the glob; "" for the default. */
  readonly location: string;
}

export function readCollectSources(config: Config): CollectSource[] {
  const names: string[] = [];
  for (const item of config.list("collect.sources")) {
    // A list flag is split at commas, including those of a glob's `{a,b}`.
    const last = names.at(-1) ?? "";
    const isInBraces = last.split("{").length > last.split("}").length;
    names.push(isInBraces ? `${names.pop()},${item}` : item.trim());
  }
  return [...new Set(names)].map((name) => {
    const [, kind, location = ""] = /^(docker|journal)(?::(.+))?$/.exec(name) ?? [];
    return kind === "docker" || kind === "journal"
      ? { kind, name, location }
      : { kind: "files", name, location: name };
  });
}

export function collectProblems(config: Config): string[] {
  const sources = readCollectSources(config);
  if (sources.length === 0) return [];
  const problems = [...sources.flatMap(sourceProblems), ...tenantProblems(config)];
  if (!rolesOf(splitTargets(config.text("target"))).includes("distributor"))
    problems.push("--collect needs a target that accepts pushes: all, write or distributor");
  if (config.text("common.path_prefix") === "")
    problems.push("--collect needs --data-dir (common.path_prefix) for its read positions");
  return problems;
}

function sourceProblems({ kind, name, location }: CollectSource): string[] {
  const isMistyped = !/[./\\*?[{]/.test(name) || /^(?:\w{2,}[:=]|-)/.test(name);
  if (kind === "files" && isMistyped)
    return [
      `--collect is ${quote(name)}, want docker, docker:ADDRESS, journal, journal:DIRECTORY or a path such as './logs/*.log'`,
    ];
  if (kind === "docker" && !/^(?:$|[./]|(?:unix|tcp|https?):\/\/[^@]+$)/.test(location))
    return ["--collect docker:ADDRESS needs the path of a socket, or tcp://HOST:PORT"];
  return [];
}

function tenantProblems(config: Config): string[] {
  const tenant = config.text("collect.tenant");
  if (!config.bool("auth_enabled"))
    return tenant === "" ? [] : ["collect.tenant has no effect without auth_enabled"];
  if (tenant === "") return ["with auth_enabled, --collect needs --collect.tenant"];
  try {
    checkTenant(tenant);
    return [];
  } catch (error) {
    return [`collect.tenant: ${(error as Error).message}`];
  }
}
