import { AgentError } from '../../../base/errors/agent-error.ts';
import type { S3Credentials } from './remote-settings.ts';

/**
 * Reads an access key from a text in the format of `~/.aws/credentials`. Other sections than
 * `[default]` are ignored.
 *
 * @throws {AgentError} `REMOTE_CREDENTIALS_MISSING`
 */
export function readCredentials(text: string): S3Credentials {
  const values = valuesIn(text);
  const accessKeyId = values.get('aws_access_key_id');
  const secretAccessKey = values.get('aws_secret_access_key');
  const sessionToken = values.get('aws_session_token');
  if (accessKeyId !== undefined && secretAccessKey !== undefined) {
    return { accessKeyId, secretAccessKey, ...(sessionToken === undefined ? {} : { sessionToken }) };
  }
  const missing = '`aws_access_key_id` and `aws_secret_access_key` are not in the section `[default]`';
  throw new AgentError('REMOTE_CREDENTIALS_MISSING', missing);
}

function valuesIn(text: string): Map<string, string> {
  const values = new Map<string, string>();
  let section = 'default';
  for (const line of text.split('\n')) {
    section = /^\s*\[\s*([^\]]*?)\s*\]/.exec(line)?.[1] ?? section;
    const [, key = '', value = ''] = /^\s*(\w+)\s*=\s*(\S+)\s*$/.exec(line) ?? [];
    if (section === 'default') values.set(key, value);
  }
  return values;
}
