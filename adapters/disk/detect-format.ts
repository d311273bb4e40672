/** Recognises compressed files and archives by their first bytes, whatever their names. */

export type ContainerFormat = "gzip" | "zstd" | "bzip2" | "xz" | "zip" | "tar";

const MAGIC: readonly (readonly [ContainerFormat, at: number, bytes: string])[] = [
  ["gzip", 0, "\x1f\x8b\x08"],
  ["zstd", 0, "\x28\xb5\x2f\xfd"],
  ["bzip2", 0, "BZh"],
  ["xz", 0, "\xfd7zXZ\x00"],
  ["zip", 0, "PK\x03\x04"],
  ["tar", 257, "ustar"],
];

/** The number of leading bytes needed for detection. */
export const HEAD_BYTES = 512;

export function detectContainerFormat(head: Uint8Array): ContainerFormat | undefined {
  const found = MAGIC.find(([, at, bytes]) =>
    [...bytes].every((char, index) => head[at + index] === char.charCodeAt(0)),
  );
  return found?.[0];
}
