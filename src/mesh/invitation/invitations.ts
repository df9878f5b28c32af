import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import { join } from 'node:path';
import { writeTextDurably } from '../../base/files/durable-file.ts';
import { requireStateFile, startWithout } from '../../base/files/state-file.ts';
import type { Clock } from '../../base/time/clock.ts';
import { invitationFile, type Invitation, type Permission } from '../../formats/agents/new-host.ts';

const VALID_MS = 3_600_000;
/** Ended invitations are kept, so that the refusal of an old token names the reason. */
const KEEP_MS = 7 * 86_400_000;
const MAX_KEPT = 200;
/** Each attempt is recorded on the disk. A host that joins needs one. */
const MAX_ATTEMPTS = 20;

/** The host that presents a secret. */
interface Applicant {
  readonly name: string;
  readonly certificateSha256: string;
}

/** The invitations that this host issued. Only hashes of their secrets are stored. */
export class Invitations {
  readonly #path: string;
  readonly #clock: Clock;
  #all: readonly Invitation[];

  private constructor(path: string, clock: Clock, all: readonly Invitation[]) {
    this.#path = path;
    this.#clock = clock;
    this.#all = all;
  }

  /** @throws {AgentError} `STATE_DAMAGED` */
  static async open(stateDir: string, clock: Clock): Promise<Invitations> {
    const path = join(stateDir, 'identity', 'invitations.json');
    const wayOut = `${startWithout(path)}. The tokens that this host issued then no longer work`;
    const stored = await requireStateFile(path, invitationFile, wayOut);
    return new Invitations(path, clock, stored?.invitations ?? []);
  }

  /**
   * Creates an invitation for one host, valid for an hour.
   *
   * @returns The secret, which is stored nowhere.
   */
  async create(permission: Permission): Promise<{ readonly secret: string; readonly expiresAt: string }> {
    const nowMs = this.#clock.now();
    const secret = randomBytes(16).toString('hex');
    const expiresAt = new Date(nowMs + VALID_MS).toISOString();
    const created = { ...permission, secretSha256: sha256(secret).toString('hex'), expiresAt, attempts: 0 };
    const kept = this.#all.filter((one) => Date.parse(one.expiresAt) + KEEP_MS > nowMs);
    await this.#save([...kept.slice(1 - MAX_KEPT), created]);
    return { secret, expiresAt };
  }

  /**
   * Uses an invitation. Afterwards, only the same host can use it again, because it may not have received the answer.
   * Calls must not overlap.
   *
   * @param findProblem - Returns why the host is refused although the token is valid. The invitation stays unused then.
   * @returns The invitation, or why it is refused. `undefined` if the secret is wrong: that must cost a stranger's host
   *   nothing but a hash.
   */
  async use(
    secret: string,
    { name, certificateSha256 }: Applicant,
    findProblem: (invitation: Invitation) => Promise<string | undefined>,
  ): Promise<Invitation | { readonly refused: string } | undefined> {
    const hash = sha256(secret);
    const found = this.#all.find((one) => timingSafeEqual(Buffer.from(one.secretSha256, 'hex'), hash));
    if (found === undefined || found.attempts >= MAX_ATTEMPTS) return undefined;
    const refused = this.#refusalOf(found, { name, certificateSha256 }) ?? (await findProblem(found));
    const used = { ...found, attempts: found.attempts + 1 };
    const next = refused === undefined ? { ...used, usedBy: certificateSha256 } : used;
    await this.#save(this.#all.map((one) => (one === found ? next : one)));
    return refused === undefined ? next : { refused };
  }

  #refusalOf(found: Invitation, { name, certificateSha256 }: Applicant): string | undefined {
    if (this.#clock.now() > Date.parse(found.expiresAt)) return `the token expired at ${found.expiresAt}`;
    if (found.usedBy !== undefined && found.usedBy !== certificateSha256)
      return 'another host has already used the token';
    if (found.name !== undefined && found.name !== name && found.orNewHost !== true)
      return `the token is for ${found.name}`;
    return undefined;
  }

  async #save(invitations: readonly Invitation[]): Promise<void> {
    const text = JSON.stringify({ version: 1, invitations }, undefined, 2);
    await writeTextDurably(this.#path, `${text}\n`);
    this.#all = invitations;
  }
}

function sha256(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
