/**
 * Builds every distributed bundle, with the web UI embedded. `bun scripts/build/bundles.ts FOLDER` writes
 * those of the npm package.
 */
import { join, relative, resolve } from "node:path";
import type { BuildConfig, BuildOutput, BunPlugin, CompileBuildOptions } from "bun";
import { describeCommands } from "../../cmd/cli/commands.ts";
import { buildUi } from "../../cmd/ui/build.ts";

const cmdDir = resolve(import.meta.dirname, "../../cmd");
const PROGRAM = join(cmdDir, "lokits.ts");
/** Build options for Bun. Precompiled bytecode halves the start-up time. */
const BUN_BUILD_OPTIONS = { target: "bun", format: "cjs", bytecode: true } as const;

const NOT_IN_QUERY_BUNDLE = [
  "./bucket/bucket.ts",
  "./cli/help/help.ts",
  "./cli/help/command-catalog.ts",
  "./background-thread.ts",
];
/** The modules of the commands that `cmd/program.mjs` sends to the query bundle. */
const QUERY_BUNDLE_COMMAND = /^\.\/(query\/|tail\/|logcli\/|alerts\.|outliers\.)/;

/**
 * Large libraries that few runs need. The npm package has them once, in the portable bundle, and the
 * program for Bun loads them from there. Libraries that exchange objects must be listed together.
 */
const SHARED_LIBRARIES = [
  "@aws-sdk/client-s3",
  "@aws-sdk/credential-providers",
  "@grpc/grpc-js",
  "@hono/node-server",
  "@modelcontextprotocol/server",
  "@modelcontextprotocol/server/stdio",
  "openid-client",
  "re2js",
  "zod",
  "@opentelemetry/api",
  "@opentelemetry/exporter-trace-otlp-http",
  "@opentelemetry/resources",
  "@opentelemetry/sdk-trace",
];
const toSharedFile = (library: string) => `shared-${library.match(/\w+/g)!.join("-")}.js`;

const LOAD_SHARED_LIBRARIES: BunPlugin = {
  name: "shared",
  setup(builder) {
    const filter = new RegExp(`^(${SHARED_LIBRARIES.join("|")})$`);
    builder.onResolve({ filter }, ({ path }) => ({ path, namespace: "shared" }));
    builder.onLoad({ filter, namespace: "shared" }, ({ path }) => ({
      contents: `module.exports = require("./portable/${toSharedFile(path)}").library;`,
      loader: "js",
    }));
    builder.onResolve({ filter: /^\.\/portable\// }, ({ path }) => ({ path, external: true }));
  },
};

/** re2js only supplies Unicode classes. `root` leads from the bundle to the folder of all bundles. */
function loadRe2jsLazily(root: string): BunPlugin {
  const file = `${root}/portable/${toSharedFile("re2js")}`;
  return {
    name: "re2js",
    setup(builder) {
      builder.onResolve({ filter: /^re2js$/ }, ({ path }) => ({ path, namespace: "lazy" }));
      builder.onLoad({ filter: /^re2js$/, namespace: "lazy" }, () => ({
        contents: `export const RE2JS = { compile: (pattern) => require("${file}").library.RE2JS.compile(pattern) };`,
        loader: "js",
      }));
      builder.onResolve({ filter: /shared-re2js\.js$/ }, ({ path }) => ({ path, external: true }));
    },
  };
}

/** Replaces `command-catalog.ts` with the descriptions themselves. */
const COMMAND_CATALOG: BunPlugin = {
  name: "commands",
  setup(builder) {
    builder.onLoad({ filter: /help[\\/]command-catalog\.ts$/ }, async () => {
      const json = JSON.stringify(JSON.stringify(await describeCommands()));
      const contents = `export const loadCommandCatalog = async () => JSON.parse(${json});`;
      return { contents, loader: "js" };
    });
  },
};

let cachedUiPlugin: Promise<BunPlugin> | undefined;

/** Writes all bundles that the npm package ships in `dist/bundle`. */
export async function writeBundles(folder: string): Promise<void> {
  await writeProgramBundle(folder);
  await writeQueryBundle(join(folder, "query"));
  await writeHelpBundle(join(folder, "help"));
  await writePortable(join(folder, "portable"));
  await Bun.write(join(folder, "worker.mjs"), await bundleWorker());
}

/** Writes the program for Bun, and beside it a small bundle for each kind of worker thread. */
export async function writeProgramBundle(outdir: string): Promise<void> {
  const options = { ...BUN_BUILD_OPTIONS, outdir, define: { HAS_THREAD_BUNDLES: "true" } };
  // Bytecode is most of the package. Deeper functions, and the threads, which start only for long
  // work, are compiled when they are first needed.
  await build({
    ...options,
    entrypoints: [PROGRAM],
    plugins: [loadRe2jsLazily("."), LOAD_SHARED_LIBRARIES, COMMAND_CATALOG],
    bytecodeDepth: 1,
  });
  const threads = [join(cmdDir, "thread.ts"), join(cmdDir, "background-thread.ts")];
  await build({ ...options, entrypoints: threads, bytecode: false });
}

/**
 * Writes a small bundle that supports only the queries of files and servers. It starts faster, because
 * Bun reads a whole bundle before running it. `cmd/program.mjs` uses it when the command line
 * allows, and checks the files in sources.txt to see whether it is stale.
 */
export async function writeQueryBundle(outdir: string): Promise<void> {
  const plugin: BunPlugin = {
    name: "query",
    setup(builder) {
      builder.onResolve({ filter: /^\.\/.*\.ts$/ }, ({ path, importer, kind }) => {
        // Leave out the other commands, and the modules for buckets, help and background threads.
        const isCommand = importer === join(cmdDir, "cli/commands.ts");
        const isUnused = isCommand
          ? !QUERY_BUNDLE_COMMAND.test(path)
          : NOT_IN_QUERY_BUNDLE.includes(path);
        return kind === "dynamic-import" && isUnused ? { path, external: true } : undefined;
      });
      // Load the Ohm parser library lazily. Importing it builds its internal grammars, and a plain
      // text search does not need it.
      builder.onLoad({ filter: /ohm-js[\\/]index\.mjs$/ }, () => ({
        contents:
          'export const makeRecipe = (recipe) => require("./src/main.js").makeRecipe(recipe);',
        loader: "js",
      }));
    },
  };
  const { metafile } = await build({
    ...BUN_BUILD_OPTIONS,
    entrypoints: [PROGRAM],
    outdir,
    plugins: [loadRe2jsLazily(".."), plugin],
    metafile: true,
  });
  const sources = Object.keys(metafile!.inputs)
    .map((path) => relative(join(cmdDir, ".."), path))
    .filter((path) => /^(cmd|core|adapters)\b/.test(path));
  await Bun.write(join(outdir, "sources.txt"), sources.join("\n"));
}

/** Writes a bundle that prints help and the version, and has no command. */
export async function writeHelpBundle(outdir: string): Promise<void> {
  const plugin: BunPlugin = {
    name: "help",
    setup(builder) {
      builder.onResolve({ filter: /^\.\/.*\.ts$/ }, ({ path, kind }) =>
        kind === "dynamic-import" && !/^\.\/(cli\/help|terminal)\//.test(path)
          ? { path, external: true }
          : undefined,
      );
    },
  };
  const plugins = [COMMAND_CATALOG, plugin];
  await build({ ...BUN_BUILD_OPTIONS, bytecode: false, entrypoints: [PROGRAM], outdir, plugins });
}

/** Writes the CLI and the library as code-split ES modules that run on Bun, Node and Deno. */
export async function writePortable(outdir: string): Promise<void> {
  const files = Object.fromEntries(
    SHARED_LIBRARIES.map((name) => [
      join(cmdDir, toSharedFile(name)),
      `import * as all from "${name}"; export const library = all;`,
    ]),
  );
  await build({
    entrypoints: [PROGRAM, join(cmdDir, "library/library.ts"), ...Object.keys(files)],
    files,
    root: cmdDir,
    target: "node",
    format: "esm",
    splitting: true,
    outdir,
  });
  // Mark the files as ES modules, so that the folder works wherever it is copied.
  await Bun.write(join(outdir, "package.json"), '{"type":"module"}\n');
}

/** Returns the edge worker as one module. Platform modules stay external. */
export async function bundleWorker(): Promise<string> {
  const entrypoints = [join(cmdDir, "worker.ts")];
  const { outputs } = await build({
    entrypoints,
    target: "browser",
    format: "esm",
    external: ["node:*", "crypto"],
    // Shorter names save a third of its size, which counts in the package and at the edge.
    minify: true,
  });
  return await outputs[0]!.text();
}

/** Builds a standalone executable that ignores bunfig.toml and .env in its working directory. */
export async function compile(options: CompileBuildOptions): Promise<void> {
  const compile = { ...options, autoloadBunfig: false, autoloadDotenv: false };
  // Omit bytecode when cross-compiling, because it is only known to work on the platform that
  // generated it.
  const bytecode = options.executablePath === undefined;
  // With splitting, a command loads only its own modules.
  const modules = { target: "bun", format: "esm", splitting: true } as const;
  await build({
    ...modules,
    bytecode,
    entrypoints: [PROGRAM],
    compile,
    plugins: [COMMAND_CATALOG],
  });
}

async function build(config: BuildConfig): Promise<BuildOutput> {
  cachedUiPlugin ??= uiPlugin();
  // Identifiers are not minified, because they appear in errors.
  const minify = { syntax: true, whitespace: true };
  return await Bun.build({
    minify,
    ...config,
    plugins: [await cachedUiPlugin, ...(config.plugins ?? [])],
  });
}

/** Returns a plugin that replaces `ui-bundle.ts` with a module that contains the built web UI. */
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
