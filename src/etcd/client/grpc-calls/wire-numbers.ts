import { AgentError } from '../../../base/errors/agent-error.ts';

/** Formats a cluster, member or lease ID as 16 hexadecimal digits: `8e9e05c52164694d`. */
export function idToHex(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, '0');
}

/**
 * Parses a member ID, which is unsigned in protobuf. @throws {AgentError} `USAGE` for an invalid
 * ID.
 */
export function unsignedIdOf(hex: string): bigint {
  if (!/^[0-9a-f]{1,16}$/i.test(hex)) {
    throw new AgentError('USAGE', `"${hex}" is not an etcd ID; an ID has 1 to 16 hexadecimal digits`);
  }
  return BigInt(`0x${hex}`);
}

/**
 * Parses a lease ID, which is signed in protobuf. @throws {AgentError} `USAGE` for an invalid ID.
 */
export function signedIdOf(hex: string): bigint {
  return BigInt.asIntN(64, unsignedIdOf(hex));
}

/**
 * Converts a 64-bit number from etcd to a JavaScript number.
 *
 * @param what - The name of the value, for the error message.
 * @throws {AgentError} `ETCD_REFUSED` above 2^53 - 1, because larger numbers are not exact.
 */
export function exactNumber(value: bigint, what: string): number {
  const number = Number(value);
  if (Number.isSafeInteger(number)) return number;
  throw new AgentError(
    'ETCD_REFUSED',
    `etcd reports that ${what} is ${value}, which is more than this agent supports`,
  );
}
