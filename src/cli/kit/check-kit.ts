import {
  chooseCopy,
  findLatestCopy,
  findNewerUnusable,
  listedCopy,
} from '../../backup/offsite/stored-copies/choose-copy.ts';
import {
  isTrusted,
  isUsable,
  listCopiesForLatest,
  type OffsiteCopies,
} from '../../backup/offsite/stored-copies/list-copies.ts';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import { formatAge } from '../../base/text/age.ts';
import { momentText } from '../../base/text/moment-text.ts';
import { formatCount, formatCounted } from '../../base/text/units.ts';
import type { CopyManifest } from '../../formats/offsite/copy-manifest.ts';
import type { Kit } from '../../host/config/offsite/parse-kit.ts';
import type { Session } from '../session.ts';
import { formatFields, indent, type Field } from '../terminal/table.ts';
import { checkLogAfter, type CheckedLog } from './check-log.ts';
import { downloadFiles, downloadSnapshot, NEW_HOST, withKit, type KitOptions } from './open-kit.ts';

/**
 * Does what a recovery does, up to the restore: lists the store, checks the signatures, downloads the newest copy and
 * the log after it, and decrypts them. Uses nothing of this host, so that an incomplete kit also fails on a host of the cluster.
 *
 * @throws {AgentError} The error of the step that failed. Its message names the step.
 */
export async function checkKit(
  session: Session,
  file: string,
  options: KitOptions & { readonly allPieces?: true },
): Promise<number> {
  return await withKit(session, file, options, async (open) => {
    const { kit, location, signal } = open;
    const listed = await step(`the kit does not reach ${location}`, () => listCopiesForLatest(open, signal));
    const copy = await step(`the kit reaches ${location}, but has no trusted newest copy`, () =>
      Promise.resolve(requireNewest(listed, kit)),
    );
    const { id, takenAt, revision, stored } = copy;
    const cannotOpen = `the kit reaches ${location} and trusts ${id}, but cannot open`;
    await step(`${cannotOpen} this copy`, () => downloadSnapshot(open, copy));
    const included = await step(`${cannotOpen} its included files`, () =>
      downloadFiles(open, listedCopy(listed, copy)),
    );
    const log = await step(`the kit opens ${id}, but not all writes after it`, () =>
      checkLogAfter(
        open,
        { copy, copies: listed.copies.filter(isUsable).map(({ manifest }) => manifest) },
        options.allPieces === true,
      ),
    );
    const { files = [], problems = [] } = included ?? {};
    const facts = {
      id,
      takenAt,
      revision,
      storedBy: stored.by,
      fileCount: files.length,
      filesLeftOut: problems,
    };
    session.print({ file: kit.path, valid: true, location, copy: facts, log }, () => [
      `The kit with ${kit.path} works.`,
      ...indent(
        formatFields([
          ['reaches', location],
          [
            'trusts',
            `${id}, stored by ${stored.by} ${formatAge(stored.at, session.surroundings.clock.now())}`,
          ],
          ['opens', `this copy, with revision ${formatCount(revision)}`],
          [
            'files',
            [
              files.length === 0
                ? 'the copy includes none'
                : `opens all that the copy includes: ${files.length}`,
              ...problems.map(({ path, problem }) => `it lacks ${path}: ${problem}`),
            ],
          ],
          ...logFields(log, session.surroundings.clock.now()),
        ]),
      ),
    ]);
    return 0;
  });
}

function logFields({ until, pieceCount, unreadCount }: CheckedLog, nowMs: number): Field[] {
  const opened = `opens ${formatCounted(pieceCount - unreadCount, 'file')} after the copy`;
  const unread =
    unreadCount === 0
      ? []
      : [`${formatCount(unreadCount)} more are listed, and were not read: add --all-pieces`];
  return [
    ['log', pieceCount === 0 ? 'the store has none after the copy' : [opened, ...unread]],
    ['would lose', `any write after ${momentText(Date.parse(until))}, ${formatAge(until, nowMs)}`],
  ];
}

/** Fails if the kit cannot use the newest copy. A recovery would then take an older one, and lose data. */
function requireNewest(listed: OffsiteCopies, { offsite }: Kit): CopyManifest {
  const ids = [...listed.copies.map(({ manifest }) => manifest.id), ...listed.unusable.map(({ id }) => id)];
  const lastId = ids.sort().at(-1);
  if (lastId === undefined) throw new AgentError('SNAPSHOT_UNKNOWN', 'the store has no copies');
  const latest = listed.copies.some(isTrusted)
    ? findLatestCopy(listed, { ...NEW_HOST, recipients: offsite.encryptTo }).manifest
    : chooseCopy(listed, lastId);
  const newerId = findNewerUnusable(listed, latest);
  // Throws why. A copy that is only disputed or dated in the future is no fault of the kit.
  if (newerId !== undefined) chooseCopy(listed, newerId);
  return latest;
}

async function step<T>(failure: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    const { code, message, details } = asAgentError(cause);
    const advice = ADVICE[code] ?? '';
    throw new AgentError(code, `${failure}: ${message}${advice}`, { cause, details });
  }
}

const ADVICE: Partial<Record<AgentError['code'], string>> = {
  COPY_UNSIGNED: '. Check the newest recovery file of a host that runs. If that works, store it in the kit',
  NO_SPACE: '. Set TMPDIR to a directory with space for the copy and its snapshot',
};
