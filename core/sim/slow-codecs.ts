import { portableCodecs } from "../lib/compress/codecs.ts";
import type { Codecs } from "../ports/codecs.ts";
import { settle } from "./clock.ts";

/** Compression takes a while, so that a test can append and read rows meanwhile. */
export const slowCodecs: Codecs = {
  ...portableCodecs,
  compress: async (...args) => await settle(5).then(() => portableCodecs.compress(...args)),
};
