/**
 * A child program for gc.test.ts. It keeps 200 MB live while producing garbage, and prints its peak
 * resident size in MB. The optional argument is the limit for `watchLimit`, in MB.
 */
import { watchLimit } from "../gc.ts";

const MB = 1 << 20;
const limitMb = Number(process.argv[2] ?? 0);
const liveBuffers = Array.from({ length: 200 }, () => new Uint8Array(MB).fill(1));
if (limitMb > 0) watchLimit(new AbortController().signal, limitMb * MB);
let peakBytes = 0;
for (let round = 0; round < 120; round++) {
  for (let index = 0; index < 2; index++) liveBuffers.push(new Uint8Array(MB).fill(1));
  liveBuffers.splice(0, 2);
  await new Promise((done) => setTimeout(done, 10));
  peakBytes = Math.max(peakBytes, process.memoryUsage.rss());
}
console.log(Math.round(peakBytes / MB));
process.exit(0);
