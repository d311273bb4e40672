/** Makes the packages that docs/start/install.md describes, and prints their paths. */
import { mkdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { compile } from "./bundles.ts";
import { buildChartPackage } from "./package/chart.ts";
import { buildContainerContext } from "./package/container.ts";
import { buildDebianPackage } from "./package/debian.ts";
import {
  buildArchive,
  buildExecutable,
  HOST,
  isGlibcLinux,
  linuxArchitecture,
  PLATFORMS,
  type Platform,
} from "./package/executable.ts";
import { ROOT, StagingDir, writeChecksums } from "./package/files.ts";
import { ImageBuilder } from "./package/image.ts";
import { buildNpmPackage } from "./package/npm.ts";
import { buildSbom } from "./package/sbom.ts";
import {
  downloadSystemPackages,
  findSystemPackages,
  type SystemPackage,
} from "./package/system-libraries.ts";

const USAGE = `Usage: npm run package -- [KIND …] [OPTIONS]
       npm run release -- [OPTIONS]

Kinds:
  npm         lokits-VERSION.tgz, for every platform
  archive     the executable in a .tar.gz, for Windows in a .zip
  deb         a Debian package with a systemd unit; needs dpkg-deb
  container   a folder with a Dockerfile and a compose file
  image       one OCI image for the Linux platforms; needs apt and dpkg-deb
  chart       the Helm chart
  sbom        the software bill of materials
  local       dist/lokits, the executable for this machine

Without a kind, "package" builds the first four for this machine.
"release" builds all but container and local, for all platforms.

Options:
  --out FOLDER      default: dist/packages, or dist/release for a release
  --debs FOLDER     take the image's C library from these .deb files
  --platform NAME   repeatable; "all", or one of:
${PLATFORMS.map((name) => `      ${name}`).join("\n")}`;

const DEFAULT_KINDS = ["npm", "archive", "deb", "container"];
const RELEASE_KINDS = ["npm", "archive", "deb", "image", "chart", "sbom"];
const ALL_KINDS = new Set([...DEFAULT_KINDS, ...RELEASE_KINDS, "local"]);
/** The kinds that contain an executable for Linux with glibc. */
const GLIBC_KINDS = ["deb", "container", "image"];

const PACKAGE_DEFAULTS = { kinds: DEFAULT_KINDS, platforms: [HOST], out: "dist/packages" };
const RELEASE_DEFAULTS = { kinds: RELEASE_KINDS, platforms: PLATFORMS, out: "dist/release" };

interface PackageOptions {
  readonly kinds: readonly string[];
  readonly platforms: readonly Platform[];
  readonly out: string;
  /** A folder with the image's Debian packages. Without one, they are downloaded. */
  readonly debs: string | undefined;
}

let options: PackageOptions | undefined;
try {
  options = parseOptions();
  if (options === undefined) console.log(USAGE);
  else await buildPackages(options);
} catch (error) {
  // The bundler throws an `AggregateError`, whose message alone omits the individual errors.
  console.error(error instanceof AggregateError ? error : (error as Error).message);
  // If `options` is still unset, parsing the command line failed.
  if (options === undefined) console.error(`\n${USAGE}`);
  process.exitCode = options === undefined ? 2 : 1;
}

/** Parses and validates the command line. Returns undefined for `--help`. */
function parseOptions(): PackageOptions | undefined {
  const { values, positionals } = parseArgs({
    options: {
      release: { type: "boolean" },
      platform: { type: "string", multiple: true },
      out: { type: "string" },
      debs: { type: "string" },
      help: { type: "boolean", short: "h" },
    },
    allowPositionals: true,
  });
  if (values.help) return undefined;
  const defaults = values.release ? RELEASE_DEFAULTS : PACKAGE_DEFAULTS;
  const platforms = values.platform ? parsePlatforms(values.platform) : defaults.platforms;
  for (const kind of positionals) {
    if (!ALL_KINDS.has(kind)) throw new Error(`"${kind}" is not a package type`);
    if (GLIBC_KINDS.includes(kind) && !platforms.some(isGlibcLinux))
      throw new Error(`${kind} requires --platform linux-x64 or linux-arm64`);
  }
  return {
    kinds: positionals.length > 0 ? positionals : defaults.kinds,
    platforms,
    out: resolve(values.out ?? join(ROOT, defaults.out)),
    debs: values.debs === undefined ? undefined : resolve(values.debs),
  };
}

function parsePlatforms(names: readonly string[]): readonly Platform[] {
  if (names.includes("all")) return PLATFORMS;
  for (const name of names)
    if (!PLATFORMS.includes(name as Platform)) throw new Error(`"${name}" is not a platform`);
  return PLATFORMS.filter((platform) => names.includes(platform));
}

async function buildPackages(options: PackageOptions): Promise<void> {
  const { kinds, platforms, out } = options;
  if (kinds.includes("local")) {
    const outfile = join(ROOT, "dist/lokits");
    await compile({ outfile });
    console.log(outfile);
    if (kinds.length === 1) return;
  }
  // This comes first, so that a missing tool is reported before minutes of compiling.
  using downloads = new StagingDir();
  const systemPackages = kinds.includes("image") ? getSystemPackages(options, downloads) : [];

  await mkdir(out, { recursive: true });
  if (kinds.includes("npm")) console.log(await buildNpmPackage(out));
  using image = new ImageBuilder(systemPackages);
  for (const platform of platforms) await buildForPlatform(platform, options, image);
  if (!image.isEmpty) console.log(image.write(out));
  if (kinds.includes("chart")) console.log(buildChartPackage(out));
  if (kinds.includes("sbom")) console.log(buildSbom(systemPackages, out));
  await writeChecksums(out);
}

/** Returns the Debian packages for all of the image's architectures. */
function getSystemPackages(
  { platforms, debs }: PackageOptions,
  downloads: StagingDir,
): SystemPackage[] {
  return platforms.filter(isGlibcLinux).flatMap((platform) => {
    const architecture = linuxArchitecture(platform);
    if (debs === undefined) downloadSystemPackages(architecture, downloads.path);
    return findSystemPackages(architecture, debs ?? downloads.path);
  });
}

/** Compiles one platform's executable, and builds the packages that contain it. */
async function buildForPlatform(
  platform: Platform,
  { kinds, out }: PackageOptions,
  image: ImageBuilder,
): Promise<void> {
  const supported = isGlibcLinux(platform) ? ["archive", ...GLIBC_KINDS] : ["archive"];
  const selected = kinds.filter((kind) => supported.includes(kind));
  if (selected.length === 0) return;
  using executable = await buildExecutable(platform);
  if (selected.includes("archive")) console.log(await buildArchive(executable, out));
  if (selected.includes("deb")) console.log(await buildDebianPackage(executable, out));
  if (selected.includes("container")) console.log(await buildContainerContext(executable, out));
  if (selected.includes("image")) image.addArchitecture(executable);
}
