import { resolve } from 'node:path';
import type { Command } from 'commander';
import { AgentError, messageOf, systemCodeOf } from '../../base/errors/agent-error.ts';
import { formatTime } from '../../base/text/moment-text.ts';
import { formatCount } from '../../base/text/units.ts';
import { sha256Hex } from '../../formats/fields/identifiers.ts';
import type { AuditRecord, AuditHead } from '../../formats/host/audit-record.ts';
import { findAuditFiles } from '../../host/audit/audit-files.ts';
import { ChainCheck } from '../../host/audit/chain-check.ts';
import { readAudit, readAuditHead } from '../../host/audit/read-audit.ts';
import { verifyAudit, type AuditVerdict } from '../../host/audit/verify-audit.ts';
import { exitStatusOfError } from '../exit-status.ts';
import { wholeId } from '../ids/whole-id.ts';
import type { RunInSession, Session } from '../session.ts';
import type { Paint } from '../terminal/colour.ts';
import { givenTimeMs } from '../terminal/option-values.ts';
import { formatFields, indent } from '../terminal/table.ts';
import { writeLines } from '../terminal/write-lines.ts';
import { auditLinesText, auditLineText } from './audit-text.ts';

/** `lifeboat audit …` reads the files itself and needs no agent. */
export function addAuditCommands(program: Command, run: RunInSession): void {
  const audit = program.command('audit').description('Show and verify the audit log');
  audit
    .command('verify')
    .description('Verify that the audit log was not changed')
    .argument('[files...]', 'audit log files, oldest first (default: all files of this host)')
    .option(
      '--expect <line>',
      'fail unless this line exists; an earlier `audit verify` printed it as NUMBER:SHA256',
    )
    .action((files: string[], options: Omit<VerifyInput, 'files'>, command: Command) =>
      run(command, (session) => verifyAuditLog(session, { ...options, files })),
    );
  audit
    .command('show')
    .description('Show the audit log, oldest entry first')
    .argument('[files...]', 'audit log files, oldest first (default: all files of this host)')
    .option('--operation <operation>', 'show only this restore')
    .option('--since <when>', 'show only entries since a time (2026-11-23T15:00:00Z) or an age (12h, 7d)')
    .action((files: string[], options: Omit<ShowInput, 'files'>, command: Command) =>
      run(command, (session) => showAudit(session, { ...options, files })),
    );
}

interface ShowInput {
  readonly files: readonly string[];
  readonly operation?: string;
  readonly since?: string;
}

/** `lifeboat audit show`. With `-o json`, prints the lines of the file unchanged. */
async function showAudit(session: Session, input: ShowInput): Promise<number> {
  const { clock, terminal } = session.surroundings;
  const sinceMs = input.since === undefined ? -Infinity : givenTimeMs('--since', input.since, clock.now());
  const check = new ChainCheck();
  const textOf = terminal.stdout.isTTY === true ? auditLinesText : auditLineText;
  const lineOf = session.isJson ? (record: AuditRecord) => JSON.stringify(record) : textOf;
  await readingAudit(async () => {
    const { files } = await findAudit(session, input.files);
    const operation =
      input.operation && (await wholeId(session, 'operations', input.operation, () => operationsIn(files)));
    const isWanted = ({ at, event }: AuditRecord): boolean =>
      Date.parse(at) >= sinceMs && (operation === undefined || event['operation'] === operation);
    await writeLines(linesOf(readAudit(files, check), isWanted, lineOf), session.surroundings);
  });
  check.end({ mayBeTorn: true });
  if (check.findingCount > 0) {
    session.note([`The audit log does not verify. Next: ${session.commandPrefix} audit verify`]);
  } else if (check.lineCount === 0) {
    session.note(['the audit log is empty']);
  }
  return 0;
}

async function operationsIn(files: readonly string[]): Promise<string[]> {
  const ids = new Set<string>();
  for await (const { event } of readAudit(files, new ChainCheck())) {
    const { operation } = event;
    if (typeof operation === 'string') ids.add(operation);
  }
  return [...ids];
}

async function* linesOf(
  records: AsyncIterable<AuditRecord>,
  isWanted: (record: AuditRecord) => boolean,
  textOf: (record: AuditRecord) => string | string[],
): AsyncGenerator<string> {
  for await (const record of records) if (isWanted(record)) yield* [textOf(record)].flat();
}

interface VerifyInput {
  readonly files: readonly string[];
  readonly expect?: string;
}

type Line = Pick<AuditHead, 'seq' | 'sha256'>;

/** `lifeboat audit verify`. Returns exit status 0 when the whole log is valid. */
async function verifyAuditLog(session: Session, input: VerifyInput): Promise<number> {
  const expected = input.expect === undefined ? [] : [expectedLine(input.expect)];
  const verdict = await readingAudit(async () => {
    const { files, stateDir } = await findAudit(session, input.files);
    // Read the head before the log: lines that the agent adds in between come after the head.
    const head = stateDir === undefined ? undefined : await readAuditHead(stateDir);
    return await verifyAudit({
      files,
      expected: [...expected, ...(head === undefined ? [] : [head])],
      fromTheFirst: stateDir !== undefined,
    });
  });
  session.print(verdict, verdictText);
  return verdict.ok ? 0 : exitStatusOfError('AUDIT_BROKEN');
}

function expectedLine(text: string): Line {
  const [seq = '', sha256 = ''] = text.split(':');
  if (/^[1-9]\d{0,14}$/.test(seq) && sha256Hex.safeParse(sha256).success) return { seq: Number(seq), sha256 };
  throw new AgentError(
    'USAGE',
    `--expect ${text}: must be NUMBER:SHA256, as \`audit verify\` prints the last line`,
  );
}

function verdictText(verdict: AuditVerdict, paint: Paint): string[] {
  const { ok, files, lines, first, head, findings, findingCount } = verdict;
  if (files.length === 0 && ok) return ['no audit log exists on this host yet'];
  const hidden = findingCount - findings.length;
  return [
    ok ? `${paint('green', 'valid')}  the audit log was not changed` : paint('red', 'DAMAGED'),
    ...indent(findings.map(({ file, line, message }) => `${file}: line ${line} ${message}`)),
    ...(hidden > 0 ? indent([`and ${formatCount(hidden)} more`]) : []),
    ...indent(
      formatFields([
        ['files', files.join(', ')],
        ['lines', countText(lines, verdict.tornLines)],
        ['from', first === undefined ? undefined : `entry ${first.seq}, ${formatTime(first.at)}`],
        ['to', head === undefined ? undefined : `entry ${head.seq}, ${formatTime(head.at)}`],
        ['head', head === undefined ? undefined : `${head.seq}:${head.sha256}`],
      ]),
    ),
    ...(ok && head !== undefined
      ? [
          '',
          `Store the head on another host. Check it later with: lifeboat audit verify --expect ${head.seq}:${head.sha256}`,
        ]
      : []),
  ];
}

function countText(lines: number, tornLines: number): string {
  const torn = tornLines === 0 ? '' : `, ${formatCount(tornLines)} of them after a line that a crash cut off`;
  return `${formatCount(lines)}${torn}`;
}

interface FoundAudit {
  readonly files: readonly string[];
  /** State directory of the agent on this host. Absent when the command line names files. */
  readonly stateDir?: string;
}

/** Returns the files from the command line, or else all audit log files of this host. */
async function findAudit(session: Session, named: readonly string[]): Promise<FoundAudit> {
  const { workingDirectory } = session.surroundings;
  if (named.length > 0) return { files: named.map((file) => resolve(workingDirectory, file)) };
  const { stateDir } = (await session.readConfig()).agent;
  return { stateDir, files: await findAuditFiles(stateDir) };
}

/**
 * Converts errors of the operating system.
 *
 * @throws {AgentError} `FILE_FORBIDDEN`, `FILE_UNREADABLE`, or what `read` throws.
 */
async function readingAudit<T>(read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    const code = systemCodeOf(error);
    if (error instanceof AgentError || code === undefined) throw error;
    const refused = code === 'EACCES' || code === 'EPERM' ? 'FILE_FORBIDDEN' : 'FILE_UNREADABLE';
    throw new AgentError(refused, `cannot read the audit log: ${messageOf(error)}`, { cause: error });
  }
}
