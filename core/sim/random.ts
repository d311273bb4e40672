/** The simulations draw from the seeded generator. */
export { Random } from "../lib/bytes/random.ts";
