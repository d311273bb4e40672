/**
 * Reads the serverless worker's bindings, which is Cloudflare's term for its variables, secrets and
 * attached bucket. Cloudflare passes them with each request; on Bun and Deno they come from the
 * environment.
 */
import type { R2Bucket } from "../../adapters/objstore/r2/binding.ts";
import { BadRequest } from "../../core/model/errors.ts";

export type Bindings = Readonly<Record<string, unknown>>;

/** Returns the request's bindings if they include a LOKITS_ name, and the environment otherwise. */
export function resolveBindings(env: unknown): Bindings {
  const bindings = typeof env === "object" && env !== null ? (env as Bindings) : {};
  const hasLokitsBindings = Object.keys(bindings).some((name) => name.startsWith("LOKITS_"));
  return hasLokitsBindings ? bindings : process.env;
}

/** Returns a string binding, or undefined if it is missing or empty. */
export function getTextBinding(bindings: Bindings, name: string): string | undefined {
  const value = bindings[name];
  return typeof value === "string" && value !== "" ? value : undefined;
}

/**
 * Returns a substitute for reading files. A worker has no file system, so a file name in the
 * configuration refers to the binding of that name.
 */
export function createBindingReader(bindings: Bindings): (name: string) => Promise<string> {
  return async (name) => {
    const text = getTextBinding(bindings, name);
    if (text === undefined)
      throw new BadRequest(`a worker has no files: add a text binding named ${name}`);
    return text;
  };
}

export function getBucketBinding(bindings: Bindings): R2Bucket | undefined {
  const value = bindings["LOKITS_BUCKET"];
  return typeof value === "object" && value !== null ? (value as R2Bucket) : undefined;
}
