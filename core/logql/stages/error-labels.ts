/** The labels in which a stage tells what failed with a line. Queries can filter, keep and drop them like others. */

export const ERROR = "__error__";
export const DETAILS = "__error_details__";
/** Says of a line that its error is asked for. */
export const PRESERVE = "__preserve_error__";
