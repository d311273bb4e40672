/**
 * Starts Cloudflare's workerd with its R2 simulator. Miniflare needs a newer Node than lokits does,
 * so it is not a dependency; `.ci/run` installs it.
 */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { R2Bucket } from "../../adapters/objstore/r2/binding.ts";

const INSTALLED = join(homedir(), ".cache/lokits/miniflare/node_modules/miniflare");

export interface Workerd {
  readonly ready: Promise<URL>;
  getR2Bucket(name: string): Promise<R2Bucket>;
  dispose(): Promise<void>;
}

export interface WorkerdOptions {
  readonly modules: true | readonly { type: "ESModule"; path: string; contents: string }[];
  readonly script?: string;
  readonly compatibilityDate?: string;
  readonly compatibilityFlags?: readonly string[];
  /** Has `/cdn-cgi/handler/scheduled?cron=…` call the triggers. */
  readonly unsafeTriggerHandlers?: boolean;
  readonly bindings?: Readonly<Record<string, string>>;
  readonly inspectorPort?: number;
  readonly r2Buckets?: readonly string[];
}

/** Why a test of the worker is skipped; false where it runs. */
export const withoutWorkerd = existsSync(INSTALLED) ? false : "miniflare is not installed";

export async function startWorkerd(options: WorkerdOptions): Promise<Workerd> {
  const { Miniflare } = (await import(join(INSTALLED, "dist/src/index.js"))) as {
    Miniflare: new (options: WorkerdOptions & { cf: false }) => Workerd;
  };
  // Otherwise it asks Cloudflare where this machine is.
  return new Miniflare({ ...options, cf: false });
}
