/** The names of the labels that report a stage's error. */

export const ERROR = "__error__";
export const DETAILS = "__error_details__";
/**
 * Set on a line with a parser error if the metric query refers to `__error__`. Such a line does not
 * fail the query.
 */
export const PRESERVE = "__preserve_error__";
