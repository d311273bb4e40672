/** Asks a member for all that it knows, without becoming one: nobody notices. */
import { BadRequest, Unavailable } from "../model/errors.ts";
import type { GossipTransport } from "../ports/gossip-transport.ts";
import type { PushPull } from "./push-pull.ts";
import { readMessage, type StreamWays, writeMessage } from "./stream.ts";

const NOTHING: PushPull = { join: false, nodes: [], userState: new Uint8Array() };

export async function askMember(
  transport: Pick<GossipTransport, "dial">,
  address: string,
  ways: StreamWays,
): Promise<PushPull> {
  const stream = await transport.dial(address);
  try {
    await writeMessage(stream, { kind: "pushPull", told: NOTHING }, ways);
    const answer = await readMessage(stream, ways, true).catch((cause) => {
      const why = "it is no member of memberlist, or its cluster has another label or secret";
      throw new Unavailable(`${address} does not answer: ${why}`, { cause });
    });
    if (answer.kind === "pushPull") return answer.told;
    const text = answer.kind === "error" ? answer.text : `an answer of type ${answer.kind}`;
    throw new BadRequest(`${address} says: ${text}`);
  } finally {
    stream.close();
  }
}
