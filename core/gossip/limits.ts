/** Bytes of one packet or stream message, also after decompression. A ring of 1,000 members with 512 tokens has 2.6 MB. */
export const MESSAGE_BYTES_MAX = 20 * 1024 * 1024;
