/** Allocates garbage under watchGarbage() and prints the peak growth in MB. */
import { watchGarbage } from "../gc.ts";

const MB = 1 << 20;
watchGarbage(new AbortController().signal);
const before = process.memoryUsage.rss();
let peak = 0;
const liveBatches: Uint8Array[][] = [];
for (let round = 0; round < 60; round++) {
  liveBatches.push(Array.from({ length: 5 }, () => new Uint8Array(MB).fill(1)));
  // Hold each batch for four rounds, so that it ages into the old generation, which is collected
  // less often.
  if (liveBatches.length > 4) liveBatches.shift();
  await new Promise((done) => setTimeout(done, 10));
  peak = Math.max(peak, process.memoryUsage.rss() - before);
}
console.log(Math.round(peak / MB));
process.exit(0);
