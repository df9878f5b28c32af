import { expect, test } from 'vitest';
import { staleGeneratedFiles } from '../../tools/generate/generate-proto.ts';

test('the generated code matches proto/', async () => {
  expect(await staleGeneratedFiles()).toEqual([]);
});
