/**
 * Assembles the Docker build context from the executable, the licence notices and the files in
 * `container/`.
 */
import { cp, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Executable } from "./executable.ts";
import { ROOT } from "./files.ts";
import { buildNotices } from "./notices.ts";

export async function buildContainerContext(
  { platform, path }: Executable,
  out: string,
): Promise<string> {
  const folder = join(out, `container-${platform}`);
  await cp(join(import.meta.dirname, "container"), folder, { recursive: true });
  await cp(path, join(folder, "lokits"));
  await cp(join(ROOT, "LICENSE"), join(folder, "LICENSE"));
  await writeFile(join(folder, "NOTICES"), buildNotices());
  return folder;
}
