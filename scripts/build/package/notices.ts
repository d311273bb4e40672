/** Collects the licences of bundled libraries, which must accompany every copy. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./files.ts";

interface LockedPackage {
  readonly version: string;
  readonly license?: string;
  readonly dev?: boolean;
  /** The checksum that verifies a download of Bun. */
  readonly integrity?: string;
}

export function lockedPackages(): Record<string, LockedPackage> {
  return JSON.parse(readFileSync(join(ROOT, "package-lock.json"), "utf8")).packages;
}

const BUN_NOTICE =
  "Executables contain Bun, whose parts and their licences are listed at https://bun.sh/docs/project/license.";

/** Lists each licence text once, after the packages that use it. */
export function buildNotices(): string {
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
    BUN_NOTICE,
    ...[...namesByText].map(([text, names]) => `== ${names.join(", ")}\n\n${text}`),
  ].join("\n\n");
}
