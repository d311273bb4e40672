/** Tests calls within a process against the RPC contract. */
import { rpcContract } from "../../ports/rpc.contract.ts";
import { RPC_CODES, RpcFailure, type RpcHandlers } from "../../ports/rpc.ts";
import { SimClock } from "../../sim/clock.ts";
import { LocalPeer } from "./local-peer.ts";

rpcContract("local peer", async () => {
  const clock = new SimClock();
  let served: RpcHandlers | undefined;
  const getHandlers = () => {
    if (served === undefined) throw new RpcFailure(RPC_CODES.unavailable, "stopped");
    return served;
  };
  const stop = async () => {
    served = undefined;
  };
  return {
    connect: () => new LocalPeer(getHandlers, clock),
    async listen(handlers) {
      served = handlers;
      return { address: "self", stop };
    },
    advanceTime: (ms) => clock.advance(ms),
    close: stop,
  };
});
