import { serveThreadJob } from './base/threads/serve-thread-job.ts';
import { REMOTE_JOBS } from './remote/remote-jobs.ts';
import type { FileToOpen, FileToSeal, SealedFile } from './sealing/sealing-jobs.ts';

/** Only these jobs need the packages for encryption. */
const loadSealing = async () => (await import('./sealing/sealing-jobs.ts')).SEALING_JOBS;

serveThreadJob({
  ...REMOTE_JOBS,
  'seal-file': async (file: FileToSeal, onBytes): Promise<SealedFile> =>
    await (await loadSealing())['seal-file'](file, onBytes),
  'open-sealed': async (file: FileToOpen, onBytes): Promise<void> => {
    await (await loadSealing())['open-sealed'](file, onBytes);
  },
});
