/** etcd by its gRPC API of version 3: three methods, over the connections that roles have anyway. */
import { Unavailable } from "../model/errors.ts";
import type { KeyValue } from "../ports/key-value.ts";
import type { RpcPeer } from "../ports/rpc.ts";
import { message, repeated } from "../rpc/message.ts";
import { bool, bytes, int64, string, uint } from "../rpc/scalars.ts";

export interface EtcdOptions {
  /** Members of one etcd cluster. */
  readonly peers: readonly RpcPeer[];
  /** "" where it has no users. */
  readonly name: string;
  readonly password: string;
  readonly timeoutMs: number;
}

const PAIR = message({ key: [1, string], value: [2, bytes] });
const FOUND = message({ kvs: [2, repeated(message({ version: [3, int64], bytes: [5, bytes] }))] });
/** Compares the revision of a key's last change. */
const MOD = 2;
const COMPARE = message({ target: [2, uint], key: [3, string], version: [6, int64] });
const TXN = message({ compare: [1, COMPARE], success: [2, message({ put: [2, PAIR] })] });
const DONE = message({ succeeded: [2, bool] });
const USER = message({ name: [1, string], password: [2, string] });
const TOKEN = message({ token: [2, string] });

export function etcdKeyValue({ peers, name, password, timeoutMs }: EtcdOptions): KeyValue {
  let at = 0;
  let metadata: { readonly token?: string } | undefined;

  const signIn = async (peer: RpcPeer) => {
    try {
      const user = USER.encode({ name, password });
      return TOKEN.decode(await peer.unary("/etcdserverpb.Auth/Authenticate", user, { timeoutMs }));
    } catch (error) {
      // Clients get their users before authentication is turned on.
      if ((error as Error).message.includes("authentication is not enabled")) return {};
      throw error;
    }
  };

  /** Asks the member that answered last, then the others, then that one again: its token may have run out. */
  const call = async (method: string, request: Uint8Array): Promise<Uint8Array> => {
    const reasons = new Set<string>();
    for (let tries = 0; ; tries++) {
      const peer = peers[at]!;
      try {
        if (name !== "") metadata ??= await signIn(peer);
        return await peer.unary(`/etcdserverpb.KV/${method}`, request, {
          timeoutMs,
          metadata: { ...metadata },
        });
      } catch (cause) {
        reasons.add((cause as Error).message);
        metadata = undefined;
        at = (at + 1) % peers.length;
        if (tries === peers.length)
          throw new Unavailable(`etcd: ${[...reasons].join("; ")}`, { cause });
      }
    }
  };
  return {
    get: async (key) => {
      const [found] = FOUND.decode(await call("Range", PAIR.encode({ key }))).kvs;
      return found ?? { bytes: new Uint8Array(), version: 0n };
    },
    swap: async (key, { bytes: value, version }) => {
      const change = { compare: { target: MOD, key, version }, success: { put: { key, value } } };
      return DONE.decode(await call("Txn", TXN.encode(change))).succeeded;
    },
  };
}
