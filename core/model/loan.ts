/** A reader's promise to keep nothing of some bytes beyond an end that it knows: their buffer can be used again afterwards. */
export interface Loan {
  /** Keeps the buffer of these bytes as it is until then. False when it cannot: the owner must then leave it to the collector. */
  add(bytes: Uint8Array): boolean;
}
