/** What lies beside the chunks of a bucket: how much it is, and whether queries can use it. */
import { Corrupt } from "../model/errors.ts";
import type { ObjectStore } from "../ports/object-store.ts";
import { isSkipFile, SkipFile } from "../skip/skip-file.ts";
import { chunkOfSkipKey, SKIP_PREFIX } from "../store/skip-files.ts";
import type { Finding } from "./finding.ts";
import type { ChunkId } from "./ref-table.ts";

export interface SkipFilesWeight {
  readonly files: number;
  readonly bytes: number;
}

export interface SkipFilesCheck extends SkipFilesWeight {
  /** Of another version than queries read. */
  readonly outdated: number;
  /** Of chunks that are gone. */
  readonly strays: number;
}

export async function weighSkipFiles(
  store: ObjectStore,
  options: { readonly signal?: AbortSignal } = {},
): Promise<SkipFilesWeight> {
  let [files, bytes] = [0, 0];
  for await (const { size } of store.list(SKIP_PREFIX, options)) {
    files++;
    bytes += size;
  }
  return { files, bytes };
}

export interface CheckSkipFilesOptions {
  readonly signal?: AbortSignal;
  readonly isThere: (chunk: ChunkId) => boolean | Promise<boolean>;
  /** Whether a file is read; all are counted. */
  readonly isWanted: (key: string) => boolean;
  readonly onFinding: (finding: Finding) => Promise<void>;
}

/** No answer needs them, so what is wrong with one is unusual and no more. */
export async function checkSkipFiles(
  store: ObjectStore,
  { signal, isThere, isWanted, onFinding }: CheckSkipFilesOptions,
): Promise<SkipFilesCheck> {
  const check = { files: 0, bytes: 0, outdated: 0, strays: 0 };
  for await (const { key, size } of store.list(SKIP_PREFIX, signal && { signal })) {
    check.files++;
    check.bytes += size;
    const chunk = chunkOfSkipKey(key);
    if (chunk === undefined || !(await isThere(chunk))) {
      check.strays++;
      continue;
    }
    if (!isWanted(key)) continue;
    const bytes = await store.get(key, signal && { signal });
    if (bytes === undefined) continue;
    try {
      if (isSkipFile(bytes)) new SkipFile(bytes);
      else check.outdated++;
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      const cure = "queries read the chunk; delete it, and compact skip-files makes it anew";
      await onFinding({ kind: "unusual", key, what: `${error.message}: ${cure}` });
    }
  }
  return check;
}
