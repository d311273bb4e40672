/** Plans and partial results as they cross to another process. */
import { decodePlain, encodePlain } from "../../bytes/plain-data.ts";
import { BadRequest } from "../../model/errors.ts";

/**
 * Changes with the form or meaning of the syntax tree, `MetricFragment` or `MetricResult`. Members
 * compare it before they exchange a plan, and use Loki's own calls when it differs.
 */
export const PLAN_VERSION = "plan/1";

export function encodeMessage(body: object): Uint8Array {
  return encodePlain({ version: PLAN_VERSION, body });
}

export function decodeMessage<Body>(bytes: Uint8Array): Body {
  const { version, body } = (decodePlain(bytes) ?? {}) as { version?: unknown; body: Body };
  if (version !== PLAN_VERSION)
    throw new BadRequest(`the message has version ${version}, want ${PLAN_VERSION}`);
  return body;
}
