/**
 * The size limit of a packet or stream message, before and after decompression. A ring of 1,000
 * members with 512 tokens takes 2.6 MB.
 */
export const MAX_MESSAGE_BYTES = 20 * 1024 * 1024;
