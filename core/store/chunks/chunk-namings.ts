/**
 * The names under which a chunk may lie. A bucket on disk has other names for the same keys than S3 has, and a bucket that
 * was copied from one to the other keeps the names it had.
 */
import { chunkKey, filesystemKey } from "../../chunk/keys.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { periodAt, type Schema, type SchemaVersion } from "../../model/schema.ts";
import type { ChunkPlace } from "../sink.ts";

/** How keys become object names: as Loki's filesystem client does it, or as they are. */
export type KeyForm = "filesystem" | "plain";

export interface Naming {
  readonly schema: SchemaVersion;
  readonly form: KeyForm;
}

export class ChunkNamings {
  readonly #schema: Schema | undefined;
  readonly #form: KeyForm;
  /** The naming that found an object last where its own did not, by that. */
  readonly #found = new Map<string, Naming>();
  /** Results of `all` by native schema. */
  readonly #orders = new Map<SchemaVersion, readonly Naming[]>();

  constructor({ schema, form }: { readonly schema?: Schema | undefined; readonly form: KeyForm }) {
    this.#schema = schema;
    this.#form = form;
  }

  /** The one that Loki would use here. */
  native(ref: ChunkRef): Naming {
    // With no schema at all Loki's newest stands.
    const schema = periodAt(this.#schema ?? [], ref.fromMs)?.schema ?? "v13";
    return { schema, form: this.#form };
  }

  /** Each once, the one that worked last first. */
  all(ref: ChunkRef): readonly Naming[] {
    const native = this.native(ref);
    let order = this.#orders.get(native.schema);
    if (order === undefined) this.#orders.set(native.schema, (order = this.#order(native)));
    return order;
  }

  #order(native: Naming): Naming[] {
    const all = [native];
    const found = this.#found.get(kindOf(native));
    if (found !== undefined) all.unshift(found);
    for (const schema of ["v12", "v11"] as const) {
      for (const form of ["filesystem", "plain"] as const) all.push({ schema, form });
    }
    const seen = new Set<string>();
    return all.filter((naming) => {
      const kind = kindOf(naming);
      return !seen.has(kind) && seen.add(kind);
    });
  }

  worked(ref: ChunkRef, naming: Naming): void {
    this.#found.set(kindOf(this.native(ref)), naming);
    this.#orders.clear();
  }

  /** The key as Loki would write it; where no schema says it, as others were found. */
  keyOf({ tenant, fingerprint, ref }: ChunkPlace): string {
    const native = this.native(ref);
    const found = this.#schema === undefined ? this.#found.get(kindOf(native)) : undefined;
    return chunkKey((found ?? native).schema, tenant, fingerprint, ref);
  }
}

export function objectName({ tenant, fingerprint, ref }: ChunkPlace, naming: Naming): string {
  const key = chunkKey(naming.schema, tenant, fingerprint, ref);
  return naming.form === "filesystem" ? filesystemKey(key) : key;
}

/** The same for namings that give every chunk the same name. */
function kindOf({ schema, form }: Naming): string {
  return `${form} ${schema === "v12" || schema === "v13"}`;
}
