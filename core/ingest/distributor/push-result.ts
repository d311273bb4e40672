/** Merges the ingester's rejection of a push with the distributor's own. */
import { BadRequest } from "../../model/errors.ts";
import type { ValidationResult } from "./validate.ts";

export const EMPTY_RESULT: ValidationResult = {
  streams: [],
  lines: 0,
  bytes: 0,
  rejection: undefined,
  rejectedLines: 0,
};

export const noRejection = () => undefined;

/** Returns a client error as a value and rethrows any other error. */
export function asRejection(error: unknown): BadRequest {
  if (error instanceof BadRequest) return error;
  throw error;
}

/** The ingester's rejection sets the status and comes first, since Loki reports only that one. */
export function mergeRejection(
  rejection: BadRequest,
  validated: ValidationResult,
): ValidationResult {
  const { lines, rejection: before } = validated;
  const { status, message, entries = lines } = rejection;
  return {
    ...validated,
    lines: lines - entries,
    rejectedLines: validated.rejectedLines + entries,
    rejection:
      before === undefined
        ? rejection
        : new BadRequest(`${message}\n${before.message}`, { status }),
  };
}
