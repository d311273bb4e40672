/** Decides which test files run on which runtime, and splits them into one batch per process. */
import { readdirSync } from "node:fs";
import { join, resolve, sep } from "node:path";
import { SLOW_TESTS } from "./slow-tests.ts";

export type Runtime = "bun" | "node" | "deno";

/** `quick` and `slow` do not overlap, and together they are `full`. */
export type Suite = "quick" | "slow" | "full";

export interface Batch {
  readonly title: string;
  readonly runtime: Runtime;
  readonly files: readonly string[];
}

export const ROOT = resolve(import.meta.dirname, "../..");

/** Folders with long batches come first, so that the concurrent processes finish together. */
const TEST_FOLDERS = ["cmd", "scripts", "adapters", "core", "fixtures"];

/** The parts of core that the quick suite runs on Node and Deno as well as on Bun. */
export const QUICK_ON_EVERY_RUNTIME = [
  "core/ingest/codec",
  "core/lib/bytes",
  "core/logql/stages",
  "core/model",
  "core/query/engine/cases.test.ts",
  "core/storage/chunk",
  "core/storage/wal",
];

/** The R2 emulator works only with Node. */
export const R2_TEST = "adapters/objstore/r2/object-store.test.ts";

/** Returns paths relative to the repository root. */
export function findTestFiles(): string[] {
  return TEST_FOLDERS.flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: "utf8" })
      .filter((path) => /\.test\.tsx?$/.test(path))
      .map((path) => `${folder}/${path.replaceAll(sep, "/")}`)
      .sort(),
  );
}

/** Whether `path` is the file itself or one of its parent folders. The root is "". */
export function isWithin(file: string, path: string): boolean {
  return path === "" || file === path || file.startsWith(`${path}/`);
}

/**
 * Returns the batches of a suite: one each for Deno and Node, and one per subsystem for Bun. A
 * non-empty `paths` restricts them to those files and folders. A file named directly always runs on
 * Bun, even if it belongs to another suite.
 */
export function planTests(files: string[], suite: Suite, paths: string[] = []): Batch[] {
  const candidates = files.filter(
    (file) => paths.length === 0 || paths.some((path) => isWithin(file, path)),
  );
  const isInSuite = (file: string, runtime: Runtime) =>
    suite === "full" || suite === suiteOf(file, runtime);

  const batches: Batch[] = [];
  for (const runtime of ["deno", "node"] as const) {
    const portable = candidates
      .filter((file) => isWithin(file, "core") || (runtime === "node" && file === R2_TEST))
      .filter((file) => isInSuite(file, runtime));
    if (portable.length > 0) batches.push({ title: "core", runtime, files: portable });
  }
  const onBun = candidates.filter((file) => paths.includes(file) || isInSuite(file, "bun"));
  for (const title of new Set(onBun.map(subsystemOf)))
    batches.push({ title, runtime: "bun", files: onBun.filter((file) => isWithin(file, title)) });
  return batches;
}

function suiteOf(file: string, runtime: Runtime): Suite {
  if (SLOW_TESTS.has(file)) return "slow";
  if (runtime === "bun") return "quick";
  return QUICK_ON_EVERY_RUNTIME.some((path) => isWithin(file, path)) ? "quick" : "slow";
}

/** Returns the first two path components, such as "core/ingest". */
function subsystemOf(file: string): string {
  return file.split("/").slice(0, 2).join("/");
}
