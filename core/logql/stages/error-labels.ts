/**
 * The labels that report a stage's error. Queries can filter, keep and drop them like any other.
 */

export const ERROR = "__error__";
export const DETAILS = "__error_details__";
/** Marks a line whose error the query explicitly requests. */
export const PRESERVE = "__preserve_error__";
