/**
 * Compares the CPU time per request of the two S3 drivers, the AWS SDK and the built-in client,
 * against a local MinIO. Each run uses a fresh process.
 *
 * Usage: bun scripts/bench/s3-requests.ts
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { openS3Options } from "../../cmd/stores/s3.ts";
import { mapConcurrent } from "../../core/lib/concurrency/map-concurrent.ts";
import { DEFAULT_MAX_REQUESTS } from "../../core/storage/objstore/open.ts";
import type { S3Options } from "../../core/storage/objstore/s3-settings.ts";

/** CPU milliseconds per request, keyed by the kind of request. */
type CpuMsByRequest = Record<string, number>;

const OBJECTS = 1000;
const RUNS = 3;
const bytes = crypto.getRandomValues(new Uint8Array(15_000));

// `compare` runs this script again as a child process, with the S3 options as its argument.
if (process.argv[2] === undefined) await compare();
else console.log(JSON.stringify(await measure(JSON.parse(process.argv[2]))));

async function compare(): Promise<void> {
  const { startMinio, WITHOUT_MINIO } = await import("../integration/minio.ts");
  const minio = await startMinio();
  if (minio === undefined) throw new Error(WITHOUT_MINIO);
  try {
    await minio.makeBucket("bench");
    const { endpoint, keys } = minio;
    const options = {
      endpoint,
      region: "us-east-1",
      bucketnames: "bench",
      access_key_id: keys.accessKeyId,
      secret_access_key: keys.secretAccessKey,
    };
    await (await openS3Options(options)).put("object", bytes);
    const table: Record<string, CpuMsByRequest> = {};
    for (const client of ["sdk", "auto"]) {
      const runs: CpuMsByRequest[] = [];
      while (runs.length < RUNS) {
        console.error(`${client}: run ${runs.length + 1} of ${RUNS}`);
        const args = [import.meta.filename, JSON.stringify(options)];
        const { stdout } = await promisify(execFile)(process.execPath, args, {
          env: { LOKITS_S3_CLIENT: client },
        });
        runs.push(JSON.parse(stdout));
      }
      for (const name of Object.keys(runs[0]!)) {
        const median = runs.map((run) => run[name]!).sort((a, b) => a - b)[RUNS >> 1]!;
        table[name] = { ...table[name], [`${client}, ms`]: Number(median.toPrecision(2)) };
      }
    }
    console.table(table);
  } finally {
    await minio.close();
  }
}

/** Runs in the child process, where LOKITS_S3_CLIENT selects the driver. */
async function measure(options: S3Options): Promise<CpuMsByRequest> {
  const figures: CpuMsByRequest = {};
  // Records the mean CPU time of `count` requests in `figures`, and returns the first request's
  // result.
  const measureRequests = async <T>(
    name: string,
    count: number,
    request: (index: number) => Promise<T>,
  ) => {
    const start = process.cpuUsage();
    const [first] = await mapConcurrent([...Array(count).keys()], DEFAULT_MAX_REQUESTS, request);
    const { user, system } = process.cpuUsage(start);
    figures[name] = (user + system) / 1000 / count;
    return first!;
  };
  const store = await measureRequests("open and first GET", 1, async () => {
    const opened = await openS3Options(options);
    await opened.get("object");
    return opened;
  });
  const queryReadOptions = { signal: new AbortController().signal, failFast: true };
  const range = { offset: 100, size: 4000 };
  await measureRequests("next 100 GETs", 100, () => store.get("object", queryReadOptions));
  await measureRequests("GET", OBJECTS, () => store.get("object", queryReadOptions));
  await measureRequests("ranged GET", OBJECTS, () =>
    store.get("object", { ...queryReadOptions, range }),
  );
  await measureRequests("PUT", OBJECTS, (index) => store.put(`many/${index}`, bytes));
  await measureRequests("LIST of 1000", 5, () => Array.fromAsync(store.list("many/")));
  return figures;
}
