/**
 * Holds the ingester's in-memory streams. As in Loki, an "instance" is one tenant's set of streams,
 * together with their label index.
 */
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import type { Labels } from "../../model/labels.ts";
import type { Tenant } from "../../model/tenant.ts";
import { Stream } from "./active-stream.ts";
import { LabelIndex } from "./label-index.ts";

/** Fingerprints up to this value are reserved for resolving collisions. */
const MAX_RESERVED_FINGERPRINT = 1n << 20n;

export class Instance {
  readonly tenant: Tenant;
  readonly index = new LabelIndex<Stream>();
  readonly #byLabelText = new Map<string, Stream>();
  readonly #fingerprints = new Set<bigint>();
  /** Replacement fingerprints of colliding streams, kept for the life of the process. */
  readonly #remappedFingerprints = new Map<string, bigint>();

  constructor(tenant: Tenant) {
    this.tenant = tenant;
  }

  get streamCount(): number {
    return this.#byLabelText.size;
  }

  streams(): Iterable<Stream> {
    return this.#byLabelText.values();
  }

  find(labelText: string): Stream | undefined {
    return this.#byLabelText.get(labelText);
  }

  create(labels: Labels, labelText: string): Stream {
    const stream = new Stream(this.tenant, {
      labels: this.index.intern(labels),
      labelText,
      fingerprint: this.#allocateFingerprint(labels, labelText),
    });
    this.#add(stream);
    return stream;
  }

  /**
   * Recreates a stream during WAL replay. It keeps its fingerprint, `ref`, unless another stream has
   * that.
   */
  restore(labels: Labels, labelText: string, ref: bigint): Stream {
    const existing = this.#byLabelText.get(labelText);
    if (existing !== undefined) return existing;
    if (this.#fingerprints.has(ref)) return this.create(labels, labelText);
    if (ref <= MAX_RESERVED_FINGERPRINT) this.#remappedFingerprints.set(labelText, ref);
    const stream = new Stream(this.tenant, {
      labels: this.index.intern(labels),
      labelText,
      fingerprint: ref,
    });
    this.#add(stream);
    return stream;
  }

  remove(stream: Stream): void {
    this.#byLabelText.delete(stream.labelText);
    this.#fingerprints.delete(stream.fingerprint);
    this.index.delete(stream);
  }

  #add(stream: Stream): void {
    this.#byLabelText.set(stream.labelText, stream);
    this.#fingerprints.add(stream.fingerprint);
    this.index.add(stream);
  }

  #allocateFingerprint(labels: Labels, labelText: string): bigint {
    const mapped = this.#remappedFingerprints.get(labelText);
    if (mapped !== undefined) return mapped;
    const hash = fingerprint(labels);
    if (hash > MAX_RESERVED_FINGERPRINT && !this.#fingerprints.has(hash)) return hash;
    const used = new Set(this.#remappedFingerprints.values());
    let next = 1n;
    while (used.has(next)) next++;
    this.#remappedFingerprints.set(labelText, next);
    return next;
  }
}

/** The instances of all tenants: everything that an ingester holds in memory. */
export class InstanceMap implements Iterable<Instance> {
  readonly #byTenant = new Map<Tenant, Instance>();

  [Symbol.iterator](): Iterator<Instance> {
    return this.#byTenant.values();
  }

  get(tenant: Tenant): Instance | undefined {
    return this.#byTenant.get(tenant);
  }

  getOrCreate(tenant: Tenant): Instance {
    let instance = this.#byTenant.get(tenant);
    if (instance === undefined) {
      instance = new Instance(tenant);
      this.#byTenant.set(tenant, instance);
    }
    return instance;
  }
}
