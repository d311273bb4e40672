/**
 * Records whether this process is the lokits CLI, or an application that imports lokits as a
 * library.
 */
export const programState = { isProgram: false };
