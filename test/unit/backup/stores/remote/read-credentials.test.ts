import { expect, test } from 'vitest';
import { readCredentials } from '../../../../../src/backup/stores/remote/read-credentials.ts';

test('reads the access key of the section [default]', () => {
  const text = [
    '# a comment',
    '[other]',
    'aws_access_key_id = wrong',
    '[default]',
    'region = eu-central-1',
    'aws_access_key_id = AKIA1',
    'aws_secret_access_key=a/b+c==',
    'aws_session_token = t1\r',
    '[last]',
    'aws_access_key_id = wrong',
  ].join('\n');
  expect(readCredentials(text)).toEqual({
    accessKeyId: 'AKIA1',
    secretAccessKey: 'a/b+c==',
    sessionToken: 't1',
  });
  expect(() => readCredentials('[default]\naws_access_key_id = AKIA1')).toThrow('aws_secret_access_key');
});
