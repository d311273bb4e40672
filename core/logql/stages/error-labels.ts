/** The labels in which a stage tells what failed with a line. Queries can filter, keep and drop them like others. */

export const ERROR = "__error__";
export const DETAILS = "__error_details__";
