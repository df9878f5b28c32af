import * as z from 'zod';
import { recipientProblem } from '../../../base/encodings/age-keys.ts';
import { withoutFinalSlashes } from '../../../base/text/final-slashes.ts';
import { absolutePath, HOST, url } from './fields.ts';
import { keepPolicy } from './keep-policy.ts';

/** Parts as in the names of a remote store. */
const PREFIX = /^[A-Za-z0-9_-][A-Za-z0-9._-]*(\/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$/;

const s3 = z
  .strictObject({
    bucket: z
      .string()
      .overwrite(withoutFinalSlashes)
      .regex(/^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/, 'must be the name of a bucket, without `s3://`')
      .describe('The bucket.'),
    prefix: z
      .string()
      .overwrite(withoutFinalSlashes)
      .regex(
        PREFIX,
        'must be names with `/` between them, without `/` at the start. A name has letters, digits and . _ - and does not start with a dot',
      )
      .max(200, 'must be at most 200 characters')
      .exactOptional()
      .describe('Begins the names of all copies. Clusters that share a bucket need different prefixes.'),
    region: z
      .string()
      .regex(/^[a-z0-9-]+$/, 'must be the name of a region, for example eu-central-1')
      .exactOptional()
      .describe("The region of the bucket. If unset, from AWS's environment variables and files."),
    endpoint: url(String.raw`https?://${HOST}(:\d+)?`, 'must be https://host or https://host:port')
      .exactOptional()
      .describe('The URL of an S3-compatible server. If unset: AWS.'),
    pathStyle: z
      .boolean()
      .default(false)
      .describe(
        'Use `https://host/bucket` instead of `https://bucket.host`. Most servers other than AWS need it.',
      ),
    caFile: absolutePath()
      .exactOptional()
      .describe('The CA certificate for the certificate of the server, PEM. If unset, the well-known ones.'),
    proxy: url(
      String.raw`none|https?://${HOST}(:\d+)?`,
      'must be http://host:port, https://host:port or `none`. For a proxy with a password, use HTTPS_PROXY',
    )
      .exactOptional()
      .describe(
        'The HTTP proxy for the bucket, or `none` for a direct connection. If unset, `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` in the environment of the agent decide.',
      ),
    credentialsFile: absolutePath()
      .exactOptional()
      .describe(
        'Credentials in the format of `~/.aws/credentials`. If unset, the agent uses the role of the host or the environment, as other AWS tools do.',
      ),
    kmsKeyId: z
      .string()
      .min(1, 'must not be empty')
      .exactOptional()
      .describe('A key of AWS KMS with which the server encrypts, in addition to `encryptTo`.'),
  })
  .describe('A bucket of S3, or of an S3-compatible server.');

const directory = z
  .strictObject({
    path: absolutePath().describe(
      'The directory. The agent refuses it while no file system is mounted there, because the copies would fill the disk of this host.',
    ),
  })
  .describe('A directory on a mounted file system, for example NFS. Use either `s3` or `directory`.');

const recipient = z.string().check(({ value, issues }) => {
  const message = recipientProblem(value);
  if (message !== undefined) issues.push({ code: 'custom', input: value, message });
});

const recipientOrNone = z.string().check(({ value, issues }) => {
  if (value === 'none') return;
  // Jinja prints this for a variable without a value. That must not turn off the encryption.
  if (value === 'None') {
    const message =
      'is `None`, which templates print for a missing value. For copies without encryption, write `none`';
    issues.push({ code: 'custom', input: value, message });
    return;
  }
  const message = /^(age|ssh|sk-|ecdsa-)/i.test(value)
    ? recipientProblem(value)
    : 'must be a list of public keys, or `none`';
  if (message !== undefined) issues.push({ code: 'custom', input: value, message });
});

const encryptTo = z
  .union([z.array(recipient).min(1, 'must have a recipient, or be `none`'), recipientOrNone])
  .transform((recipients) => (recipients === 'none' ? [] : [recipients].flat()))
  .describe(
    'The public keys of age that can decrypt the copies: classic ones (`age1…`, `age1tag1…`) or post-quantum ones (`age1pq1…`, `age1tagpq1…`), but not both. The agents cannot decrypt them. Without the secret key, the copies are lost, so use two keys. `none` sends plain copies: whoever can read them has all keys and values of etcd.',
  );

/** Copies of snapshots that survive all hosts of the cluster. */
export const offsiteSection = z
  .strictObject({
    s3: s3.exactOptional(),
    directory: directory.exactOptional(),
    encryptTo,
    readOnly: z
      .boolean()
      .exactOptional()
      .describe(
        '`true`: this cluster only fetches copies, and never writes to the store. For staging and practice: it has no off-site copies of its own.',
      ),
    everyMinutes: z
      .int('must be a whole number')
      .min(1, 'must be at least 1')
      .max(10_080, 'must be at most 10080')
      .default(30)
      .describe(
        'A host uploads its newest verified snapshot when the newest copy of the cluster is older than this many minutes.',
      ),
    throttle: z
      .boolean()
      .default(false)
      .describe(
        'Also slow down uploads while clients write to etcd. Uploads always have the lowest priority. On a host with two cores, the throttle saves the slowest writes a few milliseconds, and an upload takes about six minutes for each GiB of the snapshot.',
      ),
    keep: keepPolicy
      .describe(
        'The copies to keep, with the rules of `snapshots.keep`. They count for all hosts of the cluster together. Always kept: the newest verified copy, the newest booted one, pinned ones, and the last verified one that each host stored. The agents only mark the others. `lifeboat snapshot prune --offsite` removes them a day later.',
      )
      .prefault({ last: 12, hourly: 24, daily: 7, weekly: 4, monthly: 12 }),
  })
  .refine(({ s3: bucket, directory: mounted }) => (bucket === undefined) !== (mounted === undefined), {
    error: 'must have either `s3` or `directory`',
  })
  .describe('Off-site copies of snapshots, which survive the loss of all hosts.');
