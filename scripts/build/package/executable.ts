/** Builds the standalone executable and its archive for each platform that Bun supports. */
import { createHash } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
// Zip files are written with a library, because few machines have a zip tool.
import { zipSync } from "fflate";
import { VERSION } from "../../../cmd/platform/version.ts";
import { compile } from "../bundles.ts";
import { npmPack, runTool, StagingDir } from "./files.ts";
import { buildNotices, lockedPackages } from "./notices.ts";

export const PLATFORMS = [
  "linux-x64",
  "linux-arm64",
  "linux-x64-musl",
  "linux-arm64-musl",
  "darwin-x64",
  "darwin-arm64",
  "windows-x64",
  "windows-arm64",
] as const;

export type Platform = (typeof PLATFORMS)[number];

export const HOST = hostPlatform();

function hostPlatform(): Platform {
  const isMusl =
    existsSync("/proc/self/maps") && readFileSync("/proc/self/maps", "utf8").includes("ld-musl");
  return `${process.platform.replace("win32", "windows")}-${process.arch}${isMusl ? "-musl" : ""}` as Platform;
}

export function isGlibcLinux(platform: Platform): boolean {
  // The pattern excludes names with the `-musl` suffix.
  return /^linux-\w+$/.test(platform);
}

/** Returns the name that Debian and container registries use for a Linux platform's processor. */
export function linuxArchitecture(platform: Platform): string {
  return platform.includes("x64") ? "amd64" : "arm64";
}

export interface Executable extends Disposable {
  readonly platform: Platform;
  readonly path: string;
}

/** Compiles lokits into a temporary directory. Disposing of the result deletes it. */
export async function buildExecutable(platform: Platform): Promise<Executable> {
  using downloadDir = new StagingDir();
  const crossCompileOptions = platform !== HOST && {
    target: `bun-${platform}` as const,
    executablePath: downloadBun(platform, downloadDir),
  };
  const stage = new StagingDir();
  // The build-time name must be "lokits": cmd/platform/thread-support.ts checks it before worker
  // threads are started. The file may be renamed afterwards.
  const path = join(stage.path, `lokits${getExecutableSuffix(platform)}`);
  await compile({ outfile: path, ...crossCompileOptions });
  return { platform, path, [Symbol.dispose]: () => stage[Symbol.dispose]() };
}

/** Downloads the locked version of Bun for another platform from the configured npm registry. */
function downloadBun(platform: Platform, { path }: StagingDir): string {
  const name = `@oven/bun-${platform.replace("arm64", "aarch64")}`;
  const { version, integrity } = lockedPackages()[`node_modules/${name}`]!;
  const file = npmPack([`${name}@${version}`], path);
  const tarball = readFileSync(join(path, file));
  const sum = `sha512-${createHash("sha512").update(tarball).digest("base64")}`;
  if (sum !== integrity) throw new Error(`${name} has the checksum ${sum}, want ${integrity}`);
  runTool(["tar", "-xzf", file], path);
  return join(path, `package/bin/bun${getExecutableSuffix(platform)}`);
}

function getExecutableSuffix(platform: Platform): string {
  return platform.startsWith("windows") ? ".exe" : "";
}

/**
 * Packs the executable and its licences into the directory `out`, and returns the archive's path.
 */
export async function buildArchive({ platform, path }: Executable, out: string): Promise<string> {
  using stage = new StagingDir();
  stage.copy(path, basename(path), 0o755);
  stage.copy("LICENSE", "LICENSE");
  stage.write("NOTICES", buildNotices());
  const names = [basename(path), "LICENSE", "NOTICES"];
  const isZip = platform.startsWith("windows");
  const file = join(out, `lokits-${VERSION}-${platform}.${isZip ? "zip" : "tar.gz"}`);
  if (isZip) {
    const contents = names.map((name) => [name, readFileSync(join(stage.path, name))]);
    writeFileSync(file, zipSync(Object.fromEntries(contents)));
  } else {
    runTool(["tar", "--owner=0", "--group=0", "-czf", file, ...names], stage.path);
  }
  return file;
}
