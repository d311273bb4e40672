/**
 * A minimal etcd v3 client for storing rings. It uses three gRPC methods: Authenticate, Range to
 * read a key, and Txn for compare-and-swap. In the message tables, each field is `[protobuf field
 * number, type]`.
 */

import { message, repeated } from "../../lib/bytes/proto-message.ts";
import { bool, bytes, int64, string, uint } from "../../lib/bytes/proto-scalars.ts";
import { Unavailable } from "../../model/errors.ts";
import type { KeyValueStore } from "../../ports/key-value.ts";
import type { RpcPeer } from "../../ports/rpc.ts";

export interface EtcdOptions {
  /** Members of one etcd cluster. */
  readonly peers: readonly RpcPeer[];
  /** The username, or "" without authentication. */
  readonly name: string;
  readonly password: string;
  readonly timeoutMs: number;
}

// KEY_VALUE is the request of both a read and a write. A transaction performs `success` only if
// `compare` holds.
const KEY_VALUE = message({ key: [1, string], value: [2, bytes] });
const RANGE_RESPONSE = message({
  kvs: [2, repeated(message({ version: [3, int64], bytes: [5, bytes] }))],
});
/** etcd's compare target `MOD`: the revision at which a key was last modified. */
const COMPARE_MOD_REVISION = 2;
const COMPARE = message({ target: [2, uint], key: [3, string], version: [6, int64] });
const TXN_REQUEST = message({
  compare: [1, COMPARE],
  success: [2, message({ put: [2, KEY_VALUE] })],
});
const TXN_RESPONSE = message({ succeeded: [2, bool] });
const AUTH_REQUEST = message({ name: [1, string], password: [2, string] });
const AUTH_RESPONSE = message({ token: [2, string] });

export function etcdKeyValue({ peers, name, password, timeoutMs }: EtcdOptions): KeyValueStore {
  let peerIndex = 0;
  let metadata: { readonly token?: string } | undefined;

  const authenticate = async (peer: RpcPeer) => {
    try {
      const user = AUTH_REQUEST.encode({ name, password });
      return AUTH_RESPONSE.decode(
        await peer.unary("/etcdserverpb.Auth/Authenticate", user, { timeoutMs }),
      );
    } catch (error) {
      // Operators configure credentials before they enable authentication in etcd, so this is not
      // an error.
      if ((error as Error).message.includes("authentication is not enabled")) return {};
      throw error;
    }
  };

  /**
   * Calls the etcd member that worked last, and fails over to the others. The first member is tried
   * once more at the end, because it may have failed only on an expired auth token.
   */
  const call = async (method: string, request: Uint8Array): Promise<Uint8Array> => {
    const reasons = new Set<string>();
    for (let tries = 0; ; tries++) {
      const peer = peers[peerIndex]!;
      try {
        if (name !== "") metadata ??= await authenticate(peer);
        return await peer.unary(`/etcdserverpb.KV/${method}`, request, {
          timeoutMs,
          metadata: { ...metadata },
        });
      } catch (cause) {
        reasons.add((cause as Error).message);
        metadata = undefined;
        peerIndex = (peerIndex + 1) % peers.length;
        if (tries === peers.length)
          throw new Unavailable(`etcd: ${[...reasons].join("; ")}`, { cause });
      }
    }
  };
  return {
    get: async (key) => {
      const [found] = RANGE_RESPONSE.decode(await call("Range", KEY_VALUE.encode({ key }))).kvs;
      // In a comparison, etcd gives a missing key the revision 0.
      return found ?? { bytes: new Uint8Array(), version: 0n };
    },
    swap: async (key, { bytes: value, version }) => {
      const change = {
        compare: { target: COMPARE_MOD_REVISION, key, version },
        success: { put: { key, value } },
      };
      return TXN_RESPONSE.decode(await call("Txn", TXN_REQUEST.encode(change))).succeeded;
    },
  };
}
