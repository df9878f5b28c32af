import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readlink, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { systemCodeOf } from '../../../base/errors/agent-error.ts';
import { readPemFile } from '../../../base/files/input-file.ts';

/** Where etcd keeps the certificate of `--auto-tls`, below its data directory (etcd: embed/config.go). */
export const AUTO_TLS_CERTIFICATE = 'fixtures/client/cert.pem';

/** Whether the path names the certificate of `--auto-tls`, and etcd has yet to create it at its next start. */
export async function isYetToBeMade(path: string): Promise<boolean> {
  const target = resolve(dirname(path), await readlink(path).catch(() => path));
  if (!target.endsWith(`/${AUTO_TLS_CERTIFICATE}`)) return false;
  return (await stat(path).then(() => undefined, systemCodeOf)) === 'ENOENT';
}

/**
 * Reads certificates and keys as etcd does, and returns them in plain PEM. Go skips text and damaged
 * blocks, allows headers, and finds the format of a key without its label. OpenSSL stops at each of these.
 *
 * @throws as `readPemFile`.
 */
export async function readTlsFile(path: string): Promise<Buffer> {
  const blocks = String(await readPemFile(path)).split(/(?:^|\n)\uFEFF?(?=-----BEGIN )/);
  return Buffer.from(blocks.map(plainBlock).join(''));
}

/** Like `readTlsFile`. The list is empty if the file has no certificate. */
export async function readTlsCertificates(path: string): Promise<X509Certificate[]> {
  const blocks = String(await readTlsFile(path)).split(/^(?=-----BEGIN )/m);
  return blocks
    .filter((block) => block.startsWith('-----BEGIN CERTIFICATE-----'))
    .map((block) => new X509Certificate(block));
}

const BLOCK = /^-----BEGIN ([^\n-]*)-----[ \t\r]*\n([^]*?)\n-----END \1-----/;

function plainBlock(text: string): string {
  const [block = '', label = '', body = ''] = BLOCK.exec(text) ?? [];
  const base64 = body
    .split('\n')
    .filter((line) => !line.includes(':'))
    .join('')
    .replaceAll(/\s/g, '');
  if (!/^[A-Za-z0-9+/]+={0,2}$/.test(base64)) return '';
  const der = Buffer.from(base64, 'base64');
  // A key that needs a password stays, so that the error says so.
  return label.endsWith('PRIVATE KEY') ? (plainKey(der) ?? `${block}\n`) : plainCertificate(der);
}

function plainCertificate(der: Buffer): string {
  try {
    return new X509Certificate(der).toString();
  } catch {
    return '';
  }
}

function plainKey(der: Buffer): string | undefined {
  for (const type of ['pkcs8', 'pkcs1', 'sec1'] as const) {
    try {
      return String(
        createPrivateKey({ key: der, format: 'der', type }).export({ format: 'pem', type: 'pkcs8' }),
      );
    } catch {
      // The key has another format.
    }
  }
  return undefined;
}
