import { LEASE_JOBS } from './backup/changes/find-revived-keys.ts';
import { CHANGE_JOBS } from './backup/changes/read-changes.ts';
import { PROOF_JOBS } from './backup/points/wrong-keys.ts';
import { COPY_JOBS } from './backup/take/copy-state.ts';
import { FILE_JOBS } from './base/files/copy-in-thread.ts';
import { serveThreadJob } from './base/threads/serve-thread-job.ts';
import { MEMBER_JOBS } from './etcd/data-directory/build-member.ts';
import { API_SERVER_JOBS } from './etcd/kubernetes/api-servers.ts';
import { REPLAY_JOBS } from './host/temporary-etcd/drive-etcd.ts';

serveThreadJob(
  {
    ...MEMBER_JOBS,
    ...COPY_JOBS,
    ...FILE_JOBS,
    ...API_SERVER_JOBS,
    ...CHANGE_JOBS,
    ...LEASE_JOBS,
    ...PROOF_JOBS,
    ...REPLAY_JOBS,
  },
  async () => (await import('./backup/catalog/verify/verification-jobs.ts')).VERIFICATION_JOBS,
);
