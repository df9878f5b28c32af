import { formatBytes } from '../../base/text/units.ts';
import type { Session } from '../session.ts';
import { formatTable, indent } from '../terminal/table.ts';
import { fileWarnings, headingOf, problemOf, rowOf, type FileRow } from './file-rows.ts';
import { findFiles, type SourceOptions } from './find-files.ts';
import { compareContent, type FileState } from './host-files.ts';
import type { StoredFile } from './place-files.ts';

interface ComparedFile extends FileRow {
  readonly state: FileState | 'unknown';
  readonly problem?: string;
}

const COLUMNS = [
  { header: 'HERE' },
  { header: 'MODE' },
  { header: 'SIZE', align: 'right' },
  { header: 'PATH' },
] as const;

/** Lists the included files, and compares each with this host. Throws the errors of `findFiles`. */
export async function listFiles(session: Session, which: string, options: SourceOptions): Promise<number> {
  const found = await findFiles(session, which, options);
  const files: ComparedFile[] = [];
  for (const file of found.files) files.push(await compare(file));
  const rows = files.map(({ state, mode, sizeBytes, path }) => [state, mode, formatBytes(sizeBytes), path]);
  session.print({ ...found, files, warnings: fileWarnings(found) }, () => [
    headingOf(found, session.surroundings.clock.now()),
    ...indent(formatTable(COLUMNS, rows)),
    ...files.flatMap(({ path, problem }) =>
      problem === undefined ? [] : `Cannot compare ${path}: ${problem}.`,
    ),
    ...fileWarnings(found),
  ]);
  return 0;
}

async function compare(file: StoredFile): Promise<ComparedFile> {
  try {
    return { ...rowOf(file), state: await compareContent(file.path, file.content) };
  } catch (error) {
    return { ...rowOf(file), state: 'unknown', problem: problemOf(error) };
  }
}
