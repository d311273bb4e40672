/** Runs the object store contract on the SDK driver, against third-party S3 servers. */

import { staticCredentials } from "../../../core/storage/objstore/s3-credentials.ts";
import { testS3Compatibility } from "../../../scripts/integration/s3-compatibility-tests.ts";
import {
  type S3StoreFactory,
  s3StoreTests,
  startS3Services,
} from "../../../scripts/integration/s3-store-tests.ts";
import { makeS3Store } from "./object-store.ts";

const make: S3StoreFactory = (settings, deps) =>
  makeS3Store(settings, { ...deps, credentials: staticCredentials(settings.keys!) });

s3StoreTests("s3", make, await startS3Services());
await testS3Compatibility("s3", make);
