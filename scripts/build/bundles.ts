/**
 * Builds every distributed bundle, with the web UI embedded. `bun scripts/build/bundles.ts FOLDER` writes
 * those of the npm package.
 */
import { join, relative, resolve } from "node:path";
import type { BuildConfig, BuildOutput, BunPlugin, CompileBuildOptions } from "bun";
import { buildUi } from "../../cmd/ui/build.ts";

const cmd = resolve(import.meta.dirname, "../../cmd");
const PROGRAM = join(cmd, "lokits.ts");
/** With its bytecode the program starts in half the time. */
const FOR_BUN = { target: "bun", format: "cjs", bytecode: true } as const;

/** A polyfill for the only built-in in use that Node 20 lacks. */
const FOR_NODE_20 =
  "Promise.withResolvers??=function(){const all={};all.promise=new this((resolve,reject)=>Object.assign(all,{resolve,reject}));return all};";

let page: Promise<BunPlugin> | undefined;

/** What an npm package has in `dist/bundle`. */
export async function writeBundles(folder: string): Promise<void> {
  await build({ ...FOR_BUN, entrypoints: [PROGRAM], outdir: folder });
  await writeQueryBundle(join(folder, "query"));
  await writePortable(join(folder, "portable"));
  await Bun.write(join(folder, "worker.mjs"), await bundleWorker());
}

/**
 * The program with nothing but `query` on files and servers: Bun reads all of a bundle before it runs any of it.
 * `cmd/program.mjs` starts it only for command lines that need no more, and checks only the listed sources for changes.
 */
export async function writeQueryBundle(outdir: string): Promise<void> {
  const plugin: BunPlugin = {
    name: "query",
    setup(builder) {
      builder.onResolve({ filter: /^\.\/.*\.ts$/ }, ({ path, importer, kind }) => {
        const isUnused =
          importer === join(cmd, "cli/commands.ts")
            ? path !== "./query/query.ts"
            : ["./bucket.ts", "./background-thread.ts"].includes(path);
        return kind === "dynamic-import" && isUnused ? { path, external: true } : undefined;
      });
      // Ohm builds grammars of its own when it is imported, and a text search never parses with it.
      builder.onLoad({ filter: /ohm-js[\\/]index\.mjs$/ }, () => ({
        contents:
          'export const makeRecipe = (recipe) => require("./src/main.js").makeRecipe(recipe);',
        loader: "js",
      }));
    },
  };
  const { metafile } = await build({
    ...FOR_BUN,
    entrypoints: [PROGRAM],
    outdir,
    plugins: [plugin],
    metafile: true,
  });
  const sources = Object.keys(metafile!.inputs)
    .map((path) => relative(join(cmd, ".."), path))
    .filter((path) => /^(cmd|core|adapters)\b/.test(path));
  await Bun.write(join(outdir, "sources.txt"), sources.join("\n"));
}

/** The program and the library for any runtime; each loads only the pieces that it needs. */
export async function writePortable(outdir: string): Promise<void> {
  const entrypoints = [PROGRAM, join(cmd, "library/library.ts")];
  await build({
    entrypoints,
    target: "node",
    format: "esm",
    splitting: true,
    banner: FOR_NODE_20,
    outdir,
  });
  // So that the folder runs wherever it is copied to.
  await Bun.write(join(outdir, "package.json"), '{"type":"module"}\n');
}

/** Returns the edge worker as one module. Platform modules stay external. */
export async function bundleWorker(): Promise<string> {
  const entrypoints = [join(cmd, "worker.ts")];
  const { outputs } = await build({
    entrypoints,
    target: "browser",
    format: "esm",
    external: ["node:*", "crypto"],
  });
  return await outputs[0]!.text();
}

/** Builds a standalone executable that ignores bunfig.toml and .env in its working directory. */
export async function compile(options: CompileBuildOptions): Promise<void> {
  const compile = { ...options, autoloadBunfig: false, autoloadDotenv: false };
  // Bytecode is made by the Bun of this machine, and is trusted on its platform alone.
  const bytecode = options.executablePath === undefined;
  await build({ ...FOR_BUN, bytecode, entrypoints: [PROGRAM], compile });
}

async function build(config: BuildConfig): Promise<BuildOutput> {
  page ??= uiPlugin();
  // Identifiers are not minified, because they appear in errors.
  const minify = { syntax: true, whitespace: true };
  return await Bun.build({ ...config, minify, plugins: [await page, ...(config.plugins ?? [])] });
}

async function uiPlugin(): Promise<BunPlugin> {
  const contents = `export const loadUiBundle = async () => (${JSON.stringify(await buildUi())});`;
  return {
    name: "page",
    setup(builder) {
      builder.onLoad({ filter: /server[\\/]ui-bundle\.ts$/ }, () => ({ contents, loader: "js" }));
    },
  };
}

if (import.meta.main) await writeBundles(process.argv[2] ?? "dist/bundle");
