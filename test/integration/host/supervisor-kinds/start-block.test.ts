import { execa } from 'execa';
import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { StartBlock } from '../../../../src/host/supervisor-kinds/container/start-block.ts';
import { etcdCommand } from '../../../support/host/supervisor-fixtures.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

test.each([true, false])(
  'etcd does not start beside the block, and writes nothing (with data: %s)',
  async (hasMember) => {
    await using scratch = await temporaryDirectory();
    const dataDir = join(scratch.path, 'data');
    await new StartBlock(dataDir, undefined).place();
    if (hasMember) await mkdir(join(dataDir, 'member'));
    const before = await readdir(dataDir, { recursive: true });
    const [program = '', ...flags] = await etcdCommand(dataDir);
    const { exitCode, stderr } = await execa(program, flags, { reject: false, timeout: 60_000 });
    expect([exitCode, stderr]).toEqual([expect.toBeOneOf([1, 2]), expect.stringContaining('proxy')]);
    expect(await readdir(dataDir, { recursive: true })).toEqual(before);
  },
);
