/** Chooses the wildcard address for listening on all interfaces. */
import { createServer } from "node:net";

/** `::` accepts both IP families, but cannot be bound on a system without IPv6. */
export function wildcardHost(): Promise<string> {
  return new Promise((resolve) => {
    const probe = createServer((socket) => socket.destroy());
    probe.once("error", () => resolve("0.0.0.0"));
    probe.listen({ host: "::", port: 0 }, () => probe.close(() => resolve("::")));
  });
}
