/** Fetches a member's full state with an empty push/pull, without joining the cluster. */
import { BadRequest, Unavailable } from "../../model/errors.ts";
import type { GossipTransport } from "../../ports/gossip-transport.ts";
import type { PushPull } from "./push-pull.ts";
import { readMessage, type StreamOptions, writeMessage } from "./stream.ts";

const EMPTY_STATE: PushPull = { join: false, nodes: [], userState: new Uint8Array() };

export async function fetchMemberState(
  transport: Pick<GossipTransport, "dial">,
  address: string,
  options: StreamOptions,
): Promise<PushPull> {
  const stream = await transport.dial(address);
  try {
    await writeMessage(stream, { kind: "pushPull", state: EMPTY_STATE }, options);
    const response = await readMessage(stream, options, true).catch((cause) => {
      const hint = "it is no member of memberlist, or its cluster has another label or secret";
      throw new Unavailable(`${address} does not answer: ${hint}`, { cause });
    });
    if (response.kind === "pushPull") return response.state;
    const text = response.kind === "error" ? response.text : `an answer of type ${response.kind}`;
    throw new BadRequest(`${address} says: ${text}`);
  } finally {
    stream.close();
  }
}
