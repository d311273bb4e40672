/** Runs the shared contract tests on both gossip transports, TCP and UDP. */
import { gossipTransportContract } from "../../../core/ports/gossip-transport.contract.ts";
import { openTcpTransport } from "./tcp.ts";
import { openUdpTransport } from "./testing/udp.ts";

const host = "127.0.0.1";

// The last argument is the size in bytes of the largest packet to test.
gossipTransportContract(
  "dskit's transport",
  () => openTcpTransport({ hosts: [host], port: 0, dialTimeoutMs: 20_000, writeTimeoutMs: 20_000 }),
  1_000_000,
);
gossipTransportContract(
  "memberlist's transport",
  () => openUdpTransport({ host, port: 0, dialTimeoutMs: 20_000 }),
  1400,
);
