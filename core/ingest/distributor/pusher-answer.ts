/** What the ingester says of a push, joined with what the distributor refused of it. */
import { BadRequest } from "../../model/errors.ts";
import type { Validated } from "./validate.ts";

export const NOTHING: Validated = {
  streams: [],
  lines: 0,
  bytes: 0,
  refused: undefined,
  refusedLines: 0,
};

export const nothing = () => undefined;

/** What the ingester refused; any other error goes on. */
export function refusalOf(error: unknown): BadRequest {
  if (error instanceof BadRequest) return error;
  throw error;
}

/** The ingester's refusal decides the status and comes first; Loki tells of it alone. */
export function joined(refused: BadRequest, validated: Validated): Validated {
  const { lines, refused: before } = validated;
  const { status, message, entries = lines } = refused;
  return {
    ...validated,
    lines: lines - entries,
    refusedLines: validated.refusedLines + entries,
    refused:
      before === undefined ? refused : new BadRequest(`${message}\n${before.message}`, { status }),
  };
}
