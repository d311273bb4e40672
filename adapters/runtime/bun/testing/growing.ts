/** Makes much garbage while watchGarbage() looks, and prints how many MB the process grew by at most. */
import { watchGarbage } from "../garbage.ts";

const MB = 1 << 20;
watchGarbage(new AbortController().signal);
const before = process.memoryUsage.rss();
let most = 0;
const held: Uint8Array[][] = [];
for (let round = 0; round < 60; round++) {
  held.push(Array.from({ length: 5 }, () => new Uint8Array(MB).fill(1)));
  // What a collector meets twice it takes for old, and leaves for later.
  if (held.length > 4) held.shift();
  await new Promise((done) => setTimeout(done, 10));
  most = Math.max(most, process.memoryUsage.rss() - before);
}
console.log(Math.round(most / MB));
process.exit(0);
