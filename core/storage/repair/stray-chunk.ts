/**
 * Prepares a chunk for an index that does not have it: checks it against its key, computes its
 * entry, and leaves out its deleted lines. The orphan scan, the sweep, `rebuild` and `migrate` decide
 * only which chunks to take, and which delete requests apply.
 */
import type { DeleteRequest } from "../../model/delete-request.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { ChunkName } from "../chunk/keys.ts";
import type { StreamDeletes } from "../deletes/filter.ts";
import type { IndexEntry, StoredChunk } from "../store/sink.ts";
import { computeChunkRef, type OpenChunk, openChunk } from "./open-chunk.ts";
import { rewriteObject } from "./rewrite-chunk.ts";

export interface StrayPolicy {
  readonly codecs: Codecs;
  readonly findDeletes: (
    chunk: OpenChunk,
  ) => Promise<StreamDeletes | undefined> | StreamDeletes | undefined;
  /** If set, a chunk with a wrong checksum is taken for its intact blocks. */
  readonly onDamaged?: () => Promise<void> | void;
}

export interface StrayChunk {
  readonly chunk: OpenChunk;
  /** The entry of the chunk or of its copy. Undefined if no line remains. */
  readonly entry: IndexEntry | undefined;
  /** The chunk without its deleted lines. The caller stores it before indexing `entry`. */
  readonly copy: StoredChunk | undefined;
  /** The requests that matched lines. */
  readonly requests: readonly DeleteRequest[];
  readonly deletedLines: number;
}

/** Throws Corrupt. */
export async function prepareStrayChunk(
  name: ChunkName,
  bytes: Uint8Array,
  { codecs, findDeletes, onDamaged }: StrayPolicy,
): Promise<StrayChunk> {
  const chunk = await openChunk(bytes, codecs);
  const { tenant, fingerprint, labels } = chunk;
  const isIntact = chunk.checksum === name.checksum;
  if (!isIntact && onDamaged === undefined) throw new Corrupt("its content does not match its key");
  if (
    tenant !== name.tenant ||
    fingerprint !== name.fingerprint ||
    chunk.fromMs !== name.fromMs ||
    chunk.throughMs !== name.throughMs
  )
    throw new Corrupt(`object belongs to tenant ${tenant}, stream ${fingerprint.toString(16)}`);
  // Readers build the key from the entry, so it has the key's checksum even if the content differs.
  const ref = { ...(await computeChunkRef(chunk, codecs)), checksum: name.checksum };
  if (!isIntact) await onDamaged?.();
  const stream = { tenant: tenant as Tenant, fingerprint, labels };
  const rewrite = await rewriteObject(chunk, await findDeletes(chunk), codecs);
  if (rewrite.kind === "unchanged")
    return { chunk, entry: { ...stream, ref }, copy: undefined, requests: [], deletedLines: 0 };
  const requests = [...rewrite.counts.keys()];
  const deletedLines = [...rewrite.counts.values()].reduce((sum, count) => sum + count, 0);
  if (rewrite.kind === "emptied")
    return { chunk, entry: undefined, copy: undefined, requests, deletedLines };
  const entry = { ...stream, ref: rewrite.ref };
  return { chunk, entry, copy: { ...entry, object: rewrite.object }, requests, deletedLines };
}
