import { redact } from "../config/redact.ts";
import { BadRequest } from "../model/errors.ts";

/** Formats an error for tenants to see in a rule's health or an alert, with secrets redacted. */
export function publicErrorMessage(error: unknown): string {
  if (error instanceof BadRequest) return error.message;
  return redact(error instanceof Error ? error.message : String(error));
}
