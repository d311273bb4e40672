/**
 * Lets go of 100 MB that have lived through a collection, and says so, in as many portions as its argument has; prints by how many
 * MB the process has shrunk soon after.
 */
import { noteOldGarbage } from "../garbage.ts";

const MB = 1 << 20;
const held = Array.from({ length: 100 }, () => new Uint8Array(new SharedArrayBuffer(MB)).fill(1));
Bun.gc(true);
const before = process.memoryUsage.rss();
held.length = 0;
const portions = Number(process.argv[2]);
for (let told = 0; told < portions; told++) {
  noteOldGarbage((100 * MB) / portions);
  // Longer than what is taken as one moment.
  await Bun.sleep(150);
}
const shrunk = () => Math.round((before - process.memoryUsage.rss()) / MB);
for (let looks = 0; looks < 100 && shrunk() < 80; looks++) await Bun.sleep(50);
console.log(shrunk());
