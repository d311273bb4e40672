/**
 * Loki 3's stream policies, which block pushes or enforce labels for a group of streams. A stream
 * gets the matching policy with the highest priority; ties go to the first by name.
 */
import { compareText } from "../../lib/bytes/text.ts";
import { type CompiledMatcher, compileMatcher, matchesAll } from "../../lib/labels/matcher.ts";
import type { Labels } from "../../model/labels.ts";
import type { Limits, StreamPolicies, StreamPolicy } from "../../model/limits.ts";

/**
 * The enforced labels of this policy apply to all streams. Its block applies only to streams that
 * match no policy.
 */
const WILDCARD_POLICY = "*";

export class Policies {
  readonly #policies: StreamPolicies;
  readonly #tenantEnforcedLabels: readonly string[];
  readonly #compiled: readonly CompiledPolicy[];

  constructor({ policies, enforcedLabels }: Limits) {
    this.#policies = policies;
    this.#tenantEnforcedLabels = enforcedLabels;
    this.#compiled = compilePolicies(policies.mapping);
  }

  /** Returns the name of the stream's policy, or "" if none matches. */
  match(labels: Labels): string {
    return this.#compiled.find(({ matchers }) => matchesAll(matchers, labels))?.name ?? "";
  }

  /** Labels that a stream of this policy must have. */
  enforced(policy: string): readonly string[] {
    const { enforcedLabels } = this.#policies;
    if (enforcedLabels.size === 0) return this.#tenantEnforcedLabels;
    const policyLabels = policy === "" ? [] : (enforcedLabels.get(policy) ?? []);
    return [
      ...new Set([
        ...this.#tenantEnforcedLabels,
        ...(enforcedLabels.get(WILDCARD_POLICY) ?? []),
        ...policyLabels,
      ]),
    ];
  }

  /** Returns when the policy's block ends, in Unix milliseconds, or 0 if it has none. */
  blockedUntilMs(policy: string): number {
    return this.#policies.blockedUntilMs.get(policy === "" ? WILDCARD_POLICY : policy) ?? 0;
  }
}

interface CompiledPolicy {
  readonly name: string;
  readonly matchers: readonly CompiledMatcher[];
}

/** Caches compiled matchers until the limits are reloaded. */
const COMPILED = new WeakMap<readonly StreamPolicy[], readonly CompiledPolicy[]>();

function compilePolicies(mapping: readonly StreamPolicy[]): readonly CompiledPolicy[] {
  let compiled = COMPILED.get(mapping);
  if (compiled === undefined) {
    compiled = mapping
      .toSorted((a, b) => b.priority - a.priority || compareText(a.name, b.name))
      .map(({ name, selector }) => ({ name, matchers: selector.map(compileMatcher) }));
    COMPILED.set(mapping, compiled);
  }
  return compiled;
}
