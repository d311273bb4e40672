/** Loki's names for object store types and S3 storage classes. */

/**
 * The store types, in the order that Loki's messages list them. They are reserved and cannot be
 * used as the names of named stores.
 */
export const OBJECT_STORES: readonly string[] = [
  "aws",
  "s3",
  "gcs",
  "azure",
  "alibabacloud",
  "swift",
  "bos",
  "cos",
  "filesystem",
];

export const S3_STORAGE_CLASSES: readonly string[] = [
  "GLACIER",
  "DEEP_ARCHIVE",
  "GLACIER_IR",
  "INTELLIGENT_TIERING",
  "ONEZONE_IA",
  "OUTPOSTS",
  "REDUCED_REDUNDANCY",
  "STANDARD",
  "STANDARD_IA",
];
