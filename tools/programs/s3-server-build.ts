import { mkdir, open, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { renameDurably, syncDirectory } from '../../src/base/files/durable-file.ts';
import { isS3ServerBuilt, pinnedS3Server } from './s3-server-release.ts';

// `npm run s3:build` builds the S3 server of the tests, versitygw, from its published Go module into the
// cache of the user. Does nothing if it is built already.

const server = pinnedS3Server();
if (!isS3ServerBuilt(server)) {
  process.stderr.write(`building versitygw ${server.version} from its Go module (one or two minutes)\n`);
  const partial = `${server.directory}.${process.pid}.partial`;
  await mkdir(partial, { recursive: true });
  try {
    const program = join(partial, 'versitygw');
    // With -mod=readonly, the build fails if the hash of a module is missing in go.sum or different.
    await execa(
      'go',
      ['build', '-mod=readonly', '-trimpath', '-ldflags', '-s -w', '-o', program, server.source],
      {
        cwd: server.moduleDirectory,
        env: { CGO_ENABLED: '0', GOWORK: 'off', GOFLAGS: '-buildvcs=false' },
        stdio: 'inherit',
      },
    );
    await execa(program, ['--version']);
    await using file = await open(program, 'r');
    await file.sync();
    await writeFile(join(partial, 'pin'), server.pin, { flush: true });
    await syncDirectory(partial);
    await rm(server.directory, { recursive: true, force: true });
    await renameDurably(partial, server.directory);
    await syncDirectory(dirname(server.directory));
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
}
process.stdout.write(`versitygw ${server.version}  ${server.directory}\n`);
