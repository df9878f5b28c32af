import { serveThreadJob } from './base/threads/serve-thread-job.ts';
import { REMOTE_JOBS } from './remote/remote-jobs.ts';

serveThreadJob(REMOTE_JOBS, async () => (await import('./sealing/sealing-jobs.ts')).SEALING_JOBS);
