/** Holds 200 MB and makes garbage beside it, under a limit if one is given; prints how many MB the process had at most. */
import { watchLimit } from "../gc.ts";

const MB = 1 << 20;
const limit = Number(process.argv[2] ?? 0);
const held = Array.from({ length: 200 }, () => new Uint8Array(MB).fill(1));
if (limit > 0) watchLimit(new AbortController().signal, limit * MB);
let most = 0;
for (let round = 0; round < 120; round++) {
  for (let index = 0; index < 2; index++) held.push(new Uint8Array(MB).fill(1));
  held.splice(0, 2);
  await new Promise((done) => setTimeout(done, 10));
  most = Math.max(most, process.memoryUsage.rss());
}
console.log(Math.round(most / MB));
process.exit(0);
