import { withRawText } from '../text/raw-text.ts';

/** By text, because gRPC passes on no codes. The first match counts. `$1` is its group. */
const CAUSES: readonly (readonly [RegExp, string])[] = [
  [/alert certificate required/, 'the other side requires a client certificate'],
  [/alert certificate expired/, 'the other side says that the certificate of this host has expired'],
  [/alert unknown ca/, 'the other side does not trust the CA that signed the certificate of this host'],
  [
    /alert (\w+ )?certificate/,
    'the other side requires a valid certificate, and this host sent none that it accepts',
  ],
  [/did not return a certificate/, 'the other side sent no certificate'],
  [
    /alert protocol version|unsupported protocol|no shared cipher/,
    'the two sides have no TLS version or cipher in common',
  ],
  [
    /wrong version number|packet length too long|:http request:/,
    'the other side does not use TLS at this port',
  ],
  [/certificate has expired/, 'its certificate has expired'],
  [/certificate is not yet valid/, 'its certificate is not yet valid: check the clocks'],
  [
    /self.signed certificate|unable to (verify the first|get (local )?issuer) certificate|certificate signature failure/,
    'its certificate is not signed by a CA that this host trusts',
  ],
  [/(unsupported|unsuitable) certificate purpose/, 'its certificate is not made for this use'],
  [/altnames: (?:Host|IP): (\S+?)\.? is not/, 'its certificate is not valid for $1'],
  // From `expectServer`.
  [/(the certificate is not valid for .*?)(?:\. Resolution note| \(\d{4}-|$)/, '$1'],
  [/key values mismatch|different key types/, 'the private key does not belong to the certificate'],
  [/bad decrypt|bad password read|interrupted or cancelled/, 'the private key needs a password'],
  [/key too small|md too weak/, 'the key or the signature of the certificate is too weak'],
  [/DECODER routines/, 'no private key in PEM format was found'],
  [/PEM routines|asn1 encoding routines/, 'the content is not in PEM format, or is damaged'],
  [/SSL routines/, 'the TLS connection failed: check the certificates on both sides'],
  [
    /before secure TLS connection/,
    'the other side closed the connection before TLS was set up: check that it uses TLS',
  ],
  [
    /(?:ENOTFOUND|EAI_AGAIN|Name resolution failed for target) (?:dns:)?([\w.-]+)/,
    'the name $1 does not resolve',
  ],
  [/ECONNREFUSED|connect ENOENT/, 'nothing listens there'],
  [/connect (EACCES|EPERM)/, 'this user may not connect to this address'],
  [/E(HOST|NET)UNREACH/, 'the network has no route to this address'],
  [/ETIMEDOUT/, 'the other side does not answer'],
  [/RST_STREAM|Connection dropped|ECONNRESET|EPIPE|socket hang up/, 'the other side closed the connection'],
  [/larger than max/, 'the message is too large'],
];

const OPENSSL_CODE =
  /^(ERR_O?SSL|ERR_TLS_CERT|EPROTO$|CERT_|UNABLE_TO_|SELF_SIGNED|DEPTH_ZERO|INVALID_(CA|PURPOSE))/;

/** Node.js recommends the CAs of the system, but the configuration names the CAs here. */
const ADVICE_OF_NODE = /; if the root CA is installed locally.*/;

/** Says what a text of OpenSSL, gRPC or a socket means. `undefined` if the text is unknown. */
export function connectionCause(raw: string): string | undefined {
  const [pattern, words] = CAUSES.find(([known]) => known.test(raw)) ?? [];
  return words?.replace('$1', () => pattern?.exec(raw)?.[1] ?? '');
}

export function isOpenSslCode(code: string | undefined): boolean {
  return OPENSSL_CODE.test(code ?? '');
}

/** Returns the cause with the raw text. Other sentences stay as they are. */
export function explainConnectionText(raw: string): string {
  const isCoded = /error:[0-9A-F]{8}:/.test(raw);
  const cause = connectionCause(raw) ?? (isCoded ? 'the certificate or key cannot be used' : raw);
  return cause === raw ? raw : withRawText(cause, raw.replace(ADVICE_OF_NODE, ''));
}
