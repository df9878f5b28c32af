import { COPY_JOBS } from './backup/copy-state.ts';
import { serveThreadJob } from './base/threads/serve-thread-job.ts';
import { FILE_JOBS } from './files/copy-in-thread.ts';
import { MEMBER_JOBS } from './restored-member/build-member.ts';

serveThreadJob(
  { ...MEMBER_JOBS, ...COPY_JOBS, ...FILE_JOBS },
  async () => (await import('./snapshot/verification-jobs.ts')).VERIFICATION_JOBS,
);
