/** The source of the keys that sign requests to AWS. */
import type { StaticKeys } from "./s3-url.ts";

export interface AwsCredentials {
  /** Rejects with a credential failure. */
  keys(): Promise<StaticKeys>;
  /** The service no longer accepts these keys, so the next ones must be new. */
  expired(keys: StaticKeys): void;
}

export function staticCredentials(keys: StaticKeys): AwsCredentials {
  return { keys: async () => keys, expired: () => {} };
}
