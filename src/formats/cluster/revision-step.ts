/**
 * How far a restore raises the revision above the highest known one, because an unreadable member may have had a higher
 * one. One week with 1,500 writes per second. etcd's documentation recommends the same number.
 */
export const REVISION_STEP = 1_000_000_000;
