/** The source of the keys that sign requests to AWS. */
import type { StaticKeys } from "./s3-url.ts";

export interface AwsCredentials {
  /** Returns the current keys. Rejects with a RemoteFailure if none can be obtained. */
  keys(): Promise<StaticKeys>;
  /**
   * Reports that the service rejected these keys as expired, so that the next call fetches new
   * ones.
   */
  expired(keys: StaticKeys): void;
}

export function staticCredentials(keys: StaticKeys): AwsCredentials {
  return { keys: async () => keys, expired: () => {} };
}
