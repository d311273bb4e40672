/** The licences of the libraries that a bundle has inside: they ask to go with every copy. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./files.ts";

interface Locked {
  readonly version: string;
  readonly license?: string;
  readonly dev?: boolean;
  /** Of Bun's package for each platform, the checksum by which it is fetched. */
  readonly integrity?: string;
}

export function lockedPackages(): Record<string, Locked> {
  return JSON.parse(readFileSync(join(ROOT, "package-lock.json"), "utf8")).packages;
}

const BUN =
  "Executables contain Bun, whose parts and their licences are listed at https://bun.sh/docs/project/license.";

/** Each text once, after the names of all that have it. */
export function notices(): string {
  const namesByText = new Map<string, string[]>();
  for (const [path, { dev, version, license }] of Object.entries(lockedPackages())) {
    const folder = join(ROOT, path);
    if (path === "" || dev || !existsSync(folder)) continue;
    const files = readdirSync(folder).filter((name) => /^(licen[cs]e|notice)(\.|-|$)/i.test(name));
    const text =
      files.map((name) => readFileSync(join(folder, name), "utf8")).join("\n") ||
      `Licence: ${license}`;
    const name = `${path.split("node_modules/").at(-1)} ${version}`;
    namesByText.set(text, [...(namesByText.get(text) ?? []), name]);
  }
  return [
    BUN,
    ...[...namesByText].map(([text, names]) => `== ${names.join(", ")}\n\n${text}`),
  ].join("\n\n");
}
