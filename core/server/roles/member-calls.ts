/**
 * Chooses how members call each other: on lasting streams if both run lokits, and without the network
 * if a process calls its own ingester.
 */

import type { Addressing } from "../../cluster/rpc/addressing.ts";
import { withLastingStreams } from "../../cluster/rpc/lasting/peer.ts";
import { serveLastingStreams } from "../../cluster/rpc/lasting/server.ts";
import { LocalPeer } from "../../cluster/rpc/local-peer.ts";
import { REPLICA } from "../../cluster/rpc/methods.ts";
import { RPC_CODES, type RpcDialer, RpcFailure, type RpcHandlers } from "../../ports/rpc.ts";
import type { RoleContext } from "./context.ts";

type CallContext = Pick<RoleContext, "config" | "clock" | "codecs">;

/**
 * "Unimplemented" tells a replica that it has reached an ingester of Loki. A process without an
 * ingester must therefore check the addressee before it says so.
 */
const NOT_AN_INGESTER: RpcHandlers = Object.fromEntries(
  Object.values(REPLICA).map(({ path }) => [
    path,
    {
      unary: () =>
        Promise.reject(new RpcFailure(RPC_CODES.unimplemented, `unknown method ${path}`)),
    },
  ]),
);

export class MemberCalls {
  readonly #context: CallContext;
  readonly #ownAddress: string | undefined;
  readonly #addressing: Addressing;
  readonly #stopping = new AbortController();
  #handlers: RpcHandlers | undefined;

  /** `ownAddress` is that of this process's ingester in the ring, if it has one. */
  constructor(context: CallContext, ownAddress: string | undefined, addressing: Addressing) {
    this.#addressing = addressing;
    this.#context = context;
    this.#ownAddress = ownAddress;
  }

  /** `clientBlock` is the path of the `grpc_client_config` from which the dialer was made. */
  wrapDialer(dialer: RpcDialer, clientBlock: string): RpcDialer {
    const { config, clock, codecs } = this.#context;
    const compresses = config.text(`${clientBlock}.grpc_compression`) === "gzip";
    const remote = withLastingStreams(dialer, { clock, codecs, compresses });
    return {
      connect: (address) =>
        address === this.#ownAddress
          ? new LocalPeer(() => this.#getHandlers(), clock)
          : remote.connect(address),
    };
  }

  /** Returns the handlers for the gRPC server. */
  serve(served: RpcHandlers): RpcHandlers {
    const { config, clock, codecs } = this.#context;
    const handlers = this.#addressing.guard({ ...NOT_AN_INGESTER, ...served });
    this.#handlers = handlers;
    const maxRequestBytes = config.number("server.grpc_server_max_recv_msg_size");
    const stopping = this.#stopping.signal;
    return {
      ...handlers,
      ...serveLastingStreams(handlers, { clock, codecs, maxRequestBytes, stopping }),
    };
  }

  /** Call it before the gRPC server stops, which would wait for idle streams. */
  stop(): void {
    this.#handlers = undefined;
    this.#stopping.abort();
  }

  #getHandlers(): RpcHandlers {
    if (this.#handlers !== undefined) return this.#handlers;
    throw new RpcFailure(RPC_CODES.unavailable, "this process does not serve calls");
  }
}
