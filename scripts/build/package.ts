/** Makes the packages that docs/install.md describes, and prints their paths. */
import { mkdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { compile } from "./bundles.ts";
import { buildContainerContext } from "./package/container.ts";
import { buildDebianPackage } from "./package/debian.ts";
import {
  buildArchive,
  buildExecutable,
  HOST,
  isGlibcLinux,
  PLATFORMS,
  type Platform,
} from "./package/executable.ts";
import { ROOT, writeChecksums } from "./package/files.ts";
import { buildNpmPackage } from "./package/npm.ts";

const USAGE = `Usage: npm run package -- [KIND …] [--platform NAME|all] [--out FOLDER]

  npm         lokits-VERSION.tgz, for every platform
  archive     the executable in a .tar.gz, for Windows in a .zip
  deb         a Debian package with a systemd unit; needs dpkg-deb
  container   a folder with a Dockerfile and a compose file
  local       dist/lokits, the executable for this machine

Without a kind: the first four, for this machine, in dist/packages. Platforms:
${PLATFORMS.map((name) => `  ${name}`).join("\n")}`;

const DEFAULT_KINDS = ["npm", "archive", "deb", "container"];

interface PackageOptions {
  readonly kinds: readonly string[];
  readonly platforms: readonly Platform[];
  readonly out: string;
}

let options: PackageOptions | undefined;
try {
  options = parseOptions();
  if (options === undefined) console.log(USAGE);
  else await buildPackages(options);
} catch (error) {
  console.error(error instanceof AggregateError ? error : (error as Error).message);
  if (options === undefined) console.error(`\n${USAGE}`);
  process.exitCode = options === undefined ? 2 : 1;
}

/** Parses and validates the command line. Returns undefined for `--help`. */
function parseOptions(): PackageOptions | undefined {
  const { values, positionals } = parseArgs({
    options: {
      platform: { type: "string", multiple: true, default: [HOST] },
      out: { type: "string", default: join(ROOT, "dist/packages") },
      help: { type: "boolean", short: "h" },
    },
    allowPositionals: true,
  });
  if (values.help) return undefined;
  const platforms = values.platform.includes("all") ? PLATFORMS : (values.platform as Platform[]);
  for (const name of platforms)
    if (!PLATFORMS.includes(name)) throw new Error(`"${name}" is not a platform`);
  for (const kind of positionals) {
    if (![...DEFAULT_KINDS, "local"].includes(kind))
      throw new Error(`"${kind}" is not a package type`);
    if (["deb", "container"].includes(kind) && !platforms.some(isGlibcLinux))
      throw new Error(`${kind} requires --platform linux-x64 or linux-arm64`);
  }
  return {
    kinds: positionals.length > 0 ? positionals : DEFAULT_KINDS,
    platforms,
    out: resolve(values.out),
  };
}

async function buildPackages({ kinds, platforms, out }: PackageOptions): Promise<void> {
  if (kinds.includes("local")) {
    const outfile = join(ROOT, "dist/lokits");
    await compile({ outfile });
    console.log(outfile);
    if (kinds.length === 1) return;
  }
  await mkdir(out, { recursive: true });
  if (kinds.includes("npm")) console.log(await buildNpmPackage(out));
  for (const platform of platforms) {
    const builders = {
      archive: buildArchive,
      ...(isGlibcLinux(platform) && { deb: buildDebianPackage, container: buildContainerContext }),
    };
    const selectedBuilders = Object.entries(builders).filter(([kind]) => kinds.includes(kind));
    if (selectedBuilders.length === 0) continue;
    using program = await buildExecutable(platform);
    for (const [, builder] of selectedBuilders) console.log(await builder(program, out));
  }
  await writeChecksums(out);
}
