/**
 * Verifies a bucket: the index is read first and held in columns, then the objects are listed, each one
 * that is wanted is read once and checked, and what was named and not seen is missing.
 *
 * A bucket may be written to meanwhile. Ingesters upload a chunk before the index that names it, so a
 * young chunk that nothing names is only counted; a compactor replaces index files, so what seems to
 * be missing is held against the index once more. Releases before this one never named what lies before
 * the schema's first period, and nobody else stores such chunks: those are lost, however young they are.
 */
import { compareText } from "../../lib/bytes/text.ts";
import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { chunkKey } from "../chunk/keys.ts";
import { checkObject } from "./check-object.ts";
import { checkSkipFiles, type SkipFilesCheck } from "./check-skip-files.ts";
import { listChunks, namesOf, readChunkName, type StoredChunkInfo } from "./chunk-name.ts";
import { type Finding, isWrong } from "./finding.ts";
import { isForeign } from "./foreign.ts";
import { type IndexFolder, listIndex } from "./index-walk.ts";
import { type NamedChunks, namedNow, readNamed } from "./named-chunks.ts";
import { type ChunkId, RefTable } from "./ref-table.ts";
import {
  isSampled,
  type ObjectCounts,
  type ProgressOptions,
  VerifyProgress,
} from "./verify-progress.ts";

/** Objects read at a time, and their bytes. */
const WIDTH = 8;
const BYTES_MAX = 64 << 20;
const ORPHANED = "no index file names it, so no query finds its lines; compact rebuild names it";

export interface VerifyOptions extends IndexFolder, ProgressOptions {
  /** Chunks that no index file names are orphans from this age on. */
  readonly graceMs: number;
  /** First moment of the schema's first period, where the schema is known. */
  readonly schemaFromMs?: number | undefined;
  /** Chunks that a compactor has taken out of the index and will delete: they are no orphans. */
  readonly marked?: AsyncIterable<ChunkId>;
  readonly onFinding: (finding: Finding) => Promise<void> | void;
}

export interface VerifyReport extends ObjectCounts {
  /** False when the signal ended it. */
  readonly complete: boolean;
  readonly indexFiles: number;
  /** Chunks that the index names, and chunks that were listed. */
  readonly named: number;
  readonly listed: number;
  /** Chunks that nothing names and that are too young to be orphans. */
  readonly young: number;
  /** Chunks that nothing names and that a compactor is about to delete. */
  readonly marked: number;
  readonly skipFiles: SkipFilesCheck;
  readonly findings: Readonly<Record<Finding["kind"], number>>;
  readonly sound: boolean;
}

export async function verifyBucket(options: VerifyOptions): Promise<VerifyReport> {
  return await new Verification(options).run();
}

class Verification {
  readonly #options: VerifyOptions;
  #named: NamedChunks = { refs: new RefTable(), files: [] };
  readonly #found: Record<Finding["kind"], number> = {
    missing: 0,
    truncated: 0,
    damaged: 0,
    differs: 0,
    orphaned: 0,
    foreign: 0,
    unusual: 0,
  };
  #listed = 0;
  #young = 0;
  /** Young, but older than the schema: held against the index once more at the end. */
  readonly #beforeSchema: StoredChunkInfo[] = [];
  readonly #marks = new RefTable();
  #marked = 0;
  #skipFiles: SkipFilesCheck = { files: 0, bytes: 0, outdated: 0, strays: 0 };

  constructor(options: VerifyOptions) {
    this.#options = options;
  }

  async run(): Promise<VerifyReport> {
    for (const finding of this.#options.state?.findings ?? []) await this.#report(finding);
    for await (const id of this.#options.marked ?? []) this.#marks.add(id, { kb: 0, entries: 0 });
    this.#named = await readNamed(this.#options, (finding) => this.#report(finding));
    const { refs, files } = this.#named;
    const others: string[] = [];
    await listIndex({ ...this.#options, onOther: (object) => others.push(object) });
    for (const object of others) if (readChunkName(object) === undefined) await this.#other(object);
    let kb = 0;
    for (let row = 0; row < refs.count; row++) kb += refs.weightAt(row).kb;
    const progress = new VerifyProgress(this.#options, kb);
    const complete = await this.#readObjects(progress);
    if (complete) {
      await this.#reportBeforeSchema();
      await this.#reportMissing();
      await this.#checkSkipFiles();
    } else await progress.save();
    const wrong = Object.entries(this.#found).some(
      ([kind, count]) => count > 0 && isWrong({ kind: kind as Finding["kind"], key: "", what: "" }),
    );
    return {
      complete,
      indexFiles: files.length,
      named: refs.count,
      listed: this.#listed,
      young: this.#young,
      marked: this.#marked,
      skipFiles: this.#skipFiles,
      ...progress.counts,
      findings: this.#found,
      sound: !wrong,
    };
  }

  async #report(finding: Finding): Promise<void> {
    this.#found[finding.kind]++;
    await this.#options.onFinding(finding);
  }

  #readObjects(progress: VerifyProgress): Promise<boolean> {
    const { signal } = this.#options;
    return forEachConcurrent(this.#wanted(), (chunk) => this.#readObject(chunk, progress), {
      width: WIDTH,
      bytesMax: BYTES_MAX,
      sizeOf: ({ size }) => size,
      signal,
      passed: ({ object }) => progress.pass(object),
    });
  }

  /** Lists all chunks, notes what the listing itself says, and gives those that are to be read. */
  async *#wanted(): AsyncGenerator<StoredChunkInfo> {
    const { state, sample } = this.#options;
    const onOther = (object: string) => this.#other(object);
    for await (const chunk of listChunks(this.#options.store, { ...this.#options, onOther })) {
      this.#listed++;
      const row = this.#named.refs.find({ ...chunk.name });
      if (row !== undefined) this.#named.refs.mark(row);
      else await this.#orphan(chunk);
      if (state !== undefined && compareText(chunk.object, state.after) <= 0) continue;
      if (isSampled(chunk.object, sample)) yield chunk;
    }
  }

  async #other(key: string): Promise<void> {
    if (isForeign(key, this.#options.indexPrefix))
      await this.#report({ kind: "foreign", key, what: "is no chunk and no index file" });
  }

  async #orphan(chunk: StoredChunkInfo): Promise<void> {
    const { key, name, modifiedMs } = chunk;
    if (this.#marks.find(name) !== undefined) {
      this.#marked++;
      return;
    }
    const { clock, graceMs, schemaFromMs = Number.NEGATIVE_INFINITY } = this.#options;
    if (modifiedMs !== undefined && clock.nowMs() - modifiedMs < graceMs) {
      if (name.throughMs < schemaFromMs) this.#beforeSchema.push(chunk);
      else this.#young++;
      return;
    }
    await this.#report({ kind: "orphaned", key, what: ORPHANED });
  }

  async #reportBeforeSchema(): Promise<void> {
    if (this.#beforeSchema.length === 0) return;
    const named = await namedNow(this.#options, this.#named);
    for (const { key, name } of this.#beforeSchema) {
      if (named.find(name) === undefined)
        await this.#report({ kind: "orphaned", key, what: ORPHANED });
    }
  }

  async #readObject(chunk: StoredChunkInfo, progress: VerifyProgress): Promise<void> {
    const { store, codecs } = this.#options;
    const bytes = await store.get(chunk.object);
    // Gone since it was listed: retention goes on while we read.
    if (bytes === undefined) return;
    const row = this.#named.refs.find({ ...chunk.name });
    const weight = row === undefined ? undefined : this.#named.refs.weightAt(row);
    const { findings, lines, blocks } = await checkObject(chunk, bytes, weight, codecs);
    const counts = { read: 1, bytes: bytes.length, blocks, lines };
    for (const finding of findings) await this.#report(finding);
    await progress.read(chunk.object, { findings, counts, kb: weight?.kb ?? 0 });
  }

  /** What is named and was not listed, if it is still named and truly not there. */
  async #reportMissing(): Promise<void> {
    let named: RefTable | undefined;
    for (let row = 0; row < this.#named.refs.count; row++) {
      if (this.#named.refs.isMarked(row)) continue;
      const id = this.#named.refs.idAt(row);
      const key = chunkKey("v12", id.tenant, id.fingerprint, id);
      if (await this.#exists(key)) continue;
      named ??= await namedNow(this.#options, this.#named);
      if (named.find(id) === undefined) continue;
      await this.#report({
        kind: "missing",
        key,
        what: missingText(this.#named.refs.weightAt(row)),
      });
    }
  }

  async #checkSkipFiles(): Promise<void> {
    const { store, signal, sample } = this.#options;
    this.#skipFiles = await checkSkipFiles(store, {
      ...(signal && { signal }),
      codecs: this.#options.codecs,
      isThere: async (id) => {
        const row = this.#named.refs.find(id);
        if (row !== undefined && this.#named.refs.isMarked(row)) return true;
        return await this.#exists(chunkKey("v12", id.tenant, id.fingerprint, id));
      },
      isWanted: (key) => isSampled(key, sample),
      onFinding: (finding) => this.#report(finding),
    });
  }

  async #exists(key: string): Promise<boolean> {
    for (const name of namesOf(key)) {
      const range = { offset: 0, size: 1 };
      if ((await this.#options.store.get(name, { range })) !== undefined) return true;
    }
    return false;
  }
}

function missingText({ entries, kb }: Pick<ChunkRef, "kb" | "entries">): string {
  return `the index names it, with ${entries} entries and ${kb} KiB, and there is no such object`;
}
