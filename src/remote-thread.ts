import { REMOTE_JOBS } from './backup/stores/thread/remote-jobs.ts';
import { serveThreadJob } from './base/threads/serve-thread-job.ts';

serveThreadJob(REMOTE_JOBS, async () => (await import('./backup/sealing/sealing-jobs.ts')).SEALING_JOBS);
