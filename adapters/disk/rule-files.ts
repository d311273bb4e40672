/**
 * Stores the ruler's rule files on disk as `<root>/<tenant>/<name>`, like Loki. Symbolic links are
 * followed, because Kubernetes mounts each file of a ConfigMap as a link.
 */
import { readdir, readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import type { RuleFiles } from "../../core/ports/rules.ts";
import { ignoreErrorCodes } from "./files.ts";
import { DiskObjectStore } from "./object-store.ts";

const NOT_FOUND_CODES = ["ENOENT", "ENOTDIR", "EISDIR", "ELOOP", "ENAMETOOLONG"];

export function diskRuleFiles(root: string): RuleFiles {
  const getPath = (tenant: string, name: string) => join(root, tenant, name);
  return {
    getPath,
    // Kubernetes keeps the versions of a mount in folders such as `..data`.
    tenants: async () =>
      (await listNames(root, "isDirectory")).filter((name) => !name.startsWith("..")),
    // Files that end in `.partial` are the temporary files of `write`.
    names: async (tenant) =>
      (await listNames(join(root, tenant), "isFile")).filter((name) => !name.endsWith(".partial")),
    read: (tenant, name) => ignoreErrorCodes(NOT_FOUND_CODES, readFile(getPath(tenant, name))),
    write: async (tenant, name, bytes) => {
      await new DiskObjectStore(root).put(`${tenant}/${name}`, bytes);
    },
    remove: (tenant, name) => rm(getPath(tenant, name), { force: true }),
  };
}

async function listNames(folder: string, kind: "isFile" | "isDirectory"): Promise<string[]> {
  const names: string[] = [];
  const items = await ignoreErrorCodes(NOT_FOUND_CODES, readdir(folder, { withFileTypes: true }));
  for (const item of items ?? []) {
    const found = item.isSymbolicLink()
      ? await ignoreErrorCodes(NOT_FOUND_CODES, stat(join(folder, item.name)))
      : item;
    if (found?.[kind]()) names.push(item.name);
  }
  return names.sort();
}
