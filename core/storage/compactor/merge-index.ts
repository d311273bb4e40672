/**
 * Merges the index files of a table into one file for each tenant. Common files hold the series of all
 * tenants, with the tenant as a label; own files are of one tenant, without. Files are added one by one
 * and need not stay: what is kept of them is numbers.
 *
 * A tenant becomes a part of keys. Series whose tenant cannot be one are kept apart, as they were in the
 * common files: they cost nobody else anything.
 */

import { Corrupt } from "../../model/errors.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import type { IndexVersion } from "../tsdb/layout.ts";
import { MergedTenant } from "../tsdb/merged-tenant.ts";
import { walkFile } from "../tsdb/series-walk.ts";
import { TENANT_LABEL } from "../tsdb/table.ts";
import { SymbolNumbers } from "./symbol-numbers.ts";

/** What a file brought: its series, and the chunks that they name. */
export interface AddedFile {
  readonly version: IndexVersion;
  readonly series: number;
  readonly chunks: number;
}

export class IndexMerge {
  readonly #tenants = new Map<Tenant, MergedTenant>();
  readonly #symbols = new SymbolNumbers();

  /** Series of tenants that no folder can be named after, still with their label. */
  readonly strays = new MergedTenant(this.#symbols.texts);
  readonly #strayTenants = new Set<string>();

  /** Adds a file of all tenants. Corrupt when a series has none: it would be lost with the file. */
  addCommon(bytes: Uint8Array): void {
    const label = this.#symbols.numberOf(TENANT_LABEL);
    const seen = new Map<number, MergedTenant>();
    this.#add(bytes, (pairs, count) => {
      const at = indexOfName(pairs, count, label);
      if (at < 0) throw new Corrupt("a series of a common file has no tenant");
      const number = pairs[2 * at + 1]!;
      let tenant = seen.get(number);
      if (tenant === undefined) seen.set(number, (tenant = this.#owner(number)));
      if (tenant === this.strays) return { tenant, count };
      pairs.copyWithin(2 * at, 2 * at + 2, 2 * count);
      return { tenant, count: count - 1 };
    });
  }

  /** Adds a file of one tenant. */
  addOwn(bytes: Uint8Array, name: Tenant): AddedFile {
    const tenant = this.#tenant(name);
    return this.#add(bytes, (_, count) => ({ tenant, count }));
  }

  get strayTenants(): readonly string[] {
    return [...this.#strayTenants];
  }

  /** What there is of each tenant so far. */
  get tenants(): ReadonlyMap<Tenant, MergedTenant> {
    return this.#tenants;
  }

  forget(tenant: Tenant): void {
    this.#tenants.delete(tenant);
  }

  #owner(number: number): MergedTenant {
    const id = this.#symbols.texts[number]!;
    const tenant = storedTenant(id);
    if (tenant !== undefined) return this.#tenant(tenant);
    this.#strayTenants.add(id);
    return this.strays;
  }

  #tenant(name: Tenant): MergedTenant {
    let tenant = this.#tenants.get(name);
    if (tenant === undefined)
      this.#tenants.set(name, (tenant = new MergedTenant(this.#symbols.texts)));
    return tenant;
  }

  /** `ownerOf` gets the numbers of the pairs of a series, name and value, and may take one out. */
  #add(
    bytes: Uint8Array,
    ownerOf: (pairs: Uint32Array, count: number) => { tenant: MergedTenant; count: number },
  ): AddedFile {
    const { version, symbols, each } = walkFile(bytes);
    const numberOf = this.#symbols.read(symbols, version);
    let pairs = new Uint32Array(64);
    let series = 0;
    let chunks = 0;
    each((raw) => {
      if (pairs.length < raw.refs.length) pairs = new Uint32Array(raw.refs.length);
      for (let index = 0; index < 2 * raw.pairs; index++) pairs[index] = numberOf(raw.refs[index]!);
      const { tenant, count } = ownerOf(pairs, raw.pairs);
      tenant.add(raw, pairs, count);
      chunks += raw.count;
      series++;
    });
    return { version, series, chunks };
  }
}

function indexOfName(pairs: Uint32Array, count: number, name: number): number {
  for (let pair = 0; pair < count; pair++) if (pairs[2 * pair] === name) return pair;
  return -1;
}
