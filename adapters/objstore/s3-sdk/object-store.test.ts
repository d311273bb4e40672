/** The contract of object stores through Amazon's client, against servers that we did not write. */

import { staticCredentials } from "../../../core/storage/objstore/s3-credentials.ts";
import { mannerTests } from "../../../scripts/integration/manner-tests.ts";
import { type MakeStore, s3StoreTests } from "../../../scripts/integration/s3-store-tests.ts";
import { makeS3Store } from "./object-store.ts";

const make: MakeStore = (settings, world) =>
  makeS3Store(settings, { ...world, credentials: staticCredentials(settings.keys!) });

await s3StoreTests("s3", make);
await mannerTests("s3", make);
