/**
 * Builds the npm package for release. All libraries are bundled, so its only dependency is Bun.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import manifest from "../../../package.json" with { type: "json" };
import { writeBundles } from "../bundles.ts";
import { npmPack, ROOT, StagingDir } from "./files.ts";
import { buildNotices } from "./notices.ts";

const BUNDLES = "dist/bundle";
const DOCS = "docs";

/** Writes the tarball into the directory `out` and returns its path. */
export async function buildNpmPackage(out: string): Promise<string> {
  using stage = new StagingDir();
  const { name, version, description, license, type, engines, bin, exports, files } = manifest;
  // Pin Bun exactly, because any other version would ignore the precompiled bytecode.
  const dependencies = { bun: Bun.version };
  const packageJson = {
    name,
    version,
    description,
    license,
    type,
    engines,
    bin,
    exports,
    dependencies,
  };
  stage.write("package.json", `${JSON.stringify(packageJson, undefined, 2)}\n`);
  const pages = readdirSync(join(ROOT, DOCS), { recursive: true, encoding: "utf8" })
    .filter((name) => /\.(md|yaml|conf|json|tpl|txt)$/.test(name))
    .map((name) => join(DOCS, name));
  for (const file of [...files, ...pages, "README.md", "LICENSE"])
    if (file !== BUNDLES && file !== DOCS) stage.copy(file, file);
  stage.write("NOTICES", buildNotices());
  await writeBundles(join(stage.path, BUNDLES));
  return join(out, npmPack([`--pack-destination=${out}`], stage.path));
}
