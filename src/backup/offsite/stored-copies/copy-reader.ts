import { AgentError } from '../../../base/errors/agent-error.ts';
import { parseCopyManifest, type CopyManifest } from '../../../formats/offsite/copy-manifest.ts';
import { pinReasonIn } from '../../../formats/offsite/copy-pin.ts';
import { parseUploadRecord, type UploadRecord } from '../../../formats/offsite/upload-record.ts';
import type { UnusableSnapshot } from '../../catalog/storage/unusable-snapshots.ts';
import type { RemoteFile } from '../../stores/remote/remote-store.ts';
import type { ReadFailure, TextOfFile } from '../../stores/thread/remote-job-types.ts';
import type { StoreSession } from '../../stores/thread/store-session.ts';
import type { CopyTrust } from '../signatures/copy-trust.ts';
import {
  BOOTED_NAME,
  dataNameOf,
  EXPIRED_NAME,
  MANIFEST_NAME,
  MARKER_NAME,
  PIN_NAME,
  recordNameOf,
} from '../store/copy-names.ts';
import type { OffsiteCopy } from '../store/offsite-copy.ts';
import { readBootedMark } from './booted-mark.ts';
import { fileIn, markTimeOf, problemIn, type CopyDirectory } from './copy-directories.ts';
import { findListedFiles } from './listed-files.ts';
import type { FileFinding, SeenFiles } from './seen-files.ts';

/** No clock that merely drifts is so far ahead. */
const FUTURE_MS = 3_600_000;
/** From this number on, a lack of any readable manifest is a problem of the store, not of some copies. */
const MANY_FAILURES = 3;
/** Each fault takes seconds, because the request is repeated. */
const MAX_FAULTS_IN_A_ROW = 32;

/** A directory has a copy, a problem, both, or neither if it has no manifest. */
export interface ReadDirectory {
  readonly copy?: OffsiteCopy;
  readonly unusable?: UnusableSnapshot;
}

export interface ReaderOptions {
  readonly session: StoreSession;
  readonly trust: CopyTrust;
  /** Gets the files of the live copies. */
  readonly seen?: SeenFiles;
  /** Also reads the files in `seen`. Only that shows whether they are still readable. */
  readonly readsAgain?: boolean;
  /** Leaves out `OffsiteCopy.upload`, which saves a request for each copy. */
  readonly skipsRecords?: boolean;
  /** Never writes a file to learn the time of a directory. */
  readonly isReader?: boolean | undefined;
  /** Default: `StoreSession.likelyTimeMs`. */
  readonly storeNowMs?: number;
}

type CheckedManifest =
  Pick<OffsiteCopy, 'manifest' | 'signatureProblem'> | Pick<UnusableSnapshot, 'state' | 'problem'>;

type CheckedRecord = Pick<UploadRecord, 'by' | 'storedSha256' | 'signature' | 'files'> &
  Required<Pick<OffsiteCopy, 'upload'>>;

/** Reads and checks the small files of copies, for one list of the store. */
export class CopyReader {
  readonly #options: ReaderOptions;
  /** Thousands of copies have the same certificates and recipients, which are larger than all the rest. */
  readonly #sharedTexts = new Map<string, string>();
  #storeNowMs: Promise<number> | undefined;
  #exactNowMs: Promise<number> | undefined;
  #hasReadManifest = false;
  #failedManifests = 0;
  #lastFailure: Pick<ReadFailure, 'code' | 'message'> | undefined;
  #faultsInARow = 0;

  constructor(options: ReaderOptions) {
    this.#options = options;
  }

  /** Needs no request after the list has begun. For a directory, it is the time of this host. */
  async storeNowMs(): Promise<number> {
    const { storeNowMs, session } = this.#options;
    return storeNowMs ?? (await (this.#storeNowMs ??= session.likelyTimeMs({ mayWrite: false })));
  }

  /** @throws {AgentError} The errors of `StoreSession` and `CopyTrust`. */
  async read(directory: CopyDirectory): Promise<ReadDirectory> {
    const { id } = directory;
    const unlisted = problemIn(directory);
    if (unlisted !== undefined) {
      this.#countFailure({ kind: 'permission', code: 'FILE_UNREADABLE', message: unlisted });
      return { unusable: { id, state: 'unreadable', problem: unlisted } };
    }
    const file = fileIn(directory, MANIFEST_NAME);
    const found = await this.#find(directory, file, (text) => this.#checkManifest(id, text));
    if (file === undefined || found === undefined) return {};
    if ('failure' in found) {
      this.#countFailure(found.failure);
      return { unusable: { id, state: 'unreadable', problem: found.failure.message } };
    }
    this.#hasReadManifest = true;
    if ('problem' in found.value) return { unusable: { id, ...found.value } };
    return await this.#complete(directory, { ...found.value, storedAtMs: file.storedAtMs });
  }

  /**
   * Returns the `StoreMarker`. Call it after all directories.
   *
   * @throws {AgentError} The error of a manifest, if this host can read nothing in the store.
   */
  async finish(): Promise<TextOfFile | undefined> {
    const marker = await this.#options.session.readText(MARKER_NAME);
    const isRefused = marker !== undefined && 'failure' in marker && marker.failure.kind !== 'state';
    if (this.#hasReadManifest || this.#lastFailure === undefined) return marker;
    if (!isRefused && this.#failedManifests < MANY_FAILURES) return marker;
    throw new AgentError(this.#lastFailure.code, this.#lastFailure.message);
  }

  #countFailure(failure: ReadFailure): void {
    if (failure.kind === 'state') return;
    this.#failedManifests += 1;
    this.#lastFailure = failure;
  }

  async #complete(directory: CopyDirectory, signed: OffsiteCopy): Promise<ReadDirectory> {
    const { id, files } = directory;
    const { manifest } = signed;
    const dataName = dataNameOf(manifest);
    const data = files.find(({ name }) => name === dataName);
    if (data?.sizeBytes !== manifest.stored.sizeBytes) {
      const found =
        data === undefined
          ? 'is missing'
          : `has ${data.sizeBytes} bytes, expected ${manifest.stored.sizeBytes}`;
      return { unusable: { id, state: 'damaged', problem: `${dataName} ${found}` } };
    }
    const failures: string[] = [];
    const copy = {
      ...signed,
      ...(data.storedAtMs > signed.storedAtMs && { isRewritten: true as const }),
      ...(await this.#judge(signed)),
      ...(await this.#pinAndMark(directory, failures)),
      ...(await this.#booted(directory, manifest, failures)),
      ...(await this.#upload(directory, manifest, failures)),
    };
    if (data.archivedIn !== undefined) {
      const problem = `${dataName} is archived in ${data.archivedIn}. Restore it in the bucket, then fetch it by its ID`;
      return { copy: { ...copy, isArchived: true }, unusable: { id, state: 'archived', problem } };
    }
    if (failures.length === 0) return { copy };
    return { copy, unusable: { id, state: 'unreadable-mark', problem: failures.join('; ') } };
  }

  /** What can change while the file stays the same. */
  async #judge({ manifest, storedAtMs, signatureProblem }: OffsiteCopy): Promise<Partial<OffsiteCopy>> {
    const { takenAt, stored, signature } = manifest;
    const problem = signatureProblem ?? this.#options.trust.findDistrust(stored.by, storedAtMs, signature);
    const isFuture = await this.#isFuture(Math.max(Date.parse(takenAt), Date.parse(stored.at)), storedAtMs);
    return {
      ...(problem === undefined ? {} : { signatureProblem: problem }),
      ...(isFuture ? { isFutureDated: true } : {}),
    };
  }

  /** A directory tells its time only with a new file, and a list should only read. So it is asked only in doubt. */
  async #isFuture(dateMs: number, storedAtMs: number): Promise<boolean> {
    if (dateMs - FUTURE_MS <= Math.min(storedAtMs, await this.storeNowMs())) return false;
    const { storeNowMs, session, isReader = false } = this.#options;
    const nowMs = storeNowMs ?? (await (this.#exactNowMs ??= session.likelyTimeMs({ mayWrite: !isReader })));
    return dateMs - FUTURE_MS > nowMs;
  }

  async #pinAndMark(directory: CopyDirectory, failures: string[]): Promise<Partial<OffsiteCopy>> {
    const [pin, mark] = [fileIn(directory, PIN_NAME), fileIn(directory, EXPIRED_NAME)];
    const reason = valueOf(await this.#find(directory, pin, pinReasonIn), failures);
    return {
      ...(mark === undefined ? {} : { expiredAtMs: mark.storedAtMs }),
      ...(pin === undefined ? {} : { pinReason: reason ?? pinReasonIn('') }),
    };
  }

  async #booted(
    directory: CopyDirectory,
    manifest: CopyManifest,
    failures: string[],
  ): Promise<Partial<OffsiteCopy>> {
    const { trust } = this.#options;
    const file = fileIn(directory, BOOTED_NAME);
    if (file === undefined) return {};
    const found = await this.#find(directory, file, (text) => readBootedMark(text, trust));
    const mark = valueOf(found, failures);
    if (found !== undefined && 'failure' in found) return { bootedMark: 'unreadable' };
    const isValid =
      mark?.bootedSha256 === manifest.sha256 &&
      trust.findDistrust(mark.by, file.storedAtMs, mark.signature) === undefined;
    return { bootedMark: 'read', ...(isValid ? { manifest: { ...manifest, grade: 'booted' } } : {}) };
  }

  async #upload(
    directory: CopyDirectory,
    manifest: CopyManifest,
    failures: string[],
  ): Promise<Partial<OffsiteCopy>> {
    if (this.#options.skipsRecords === true) return {};
    const recordName = recordNameOf(manifest);
    const file = directory.files.find(({ name }) => name === recordName);
    const record = valueOf(await this.#find(directory, file, (text) => this.#checkRecord(text)), failures);
    const { by, sha256 } = manifest.stored;
    const isTrusted =
      file !== undefined &&
      record?.by === by &&
      record.storedSha256 === sha256 &&
      this.#options.trust.findDistrust(by, file.storedAtMs, record.signature) === undefined;
    if (!isTrusted) return findListedFiles(manifest, undefined, directory.files);
    return { upload: record.upload, ...findListedFiles(manifest, record, directory.files) };
  }

  async #checkManifest(id: string, text: string): Promise<CheckedManifest> {
    const parsed = parseCopyManifest(text);
    if (!parsed.ok) return { state: parsed.state, problem: parsed.problem };
    const document = parsed.manifest;
    if (document.id !== id) return { state: 'damaged', problem: `the manifest belongs to ${document.id}` };
    if (document.grade === 'failed') return { state: 'damaged', problem: 'its verification failed' };
    const { by, at } = document.stored;
    const signatureProblem = await this.#options.trust.findSignatureProblem({ document, by, at });
    const { signature } = document;
    if (signature?.method === 'certificate') signature.certificates = this.#shared(signature.certificates);
    // The parsed manifest also holds the document as it was written, which doubles its memory.
    return { manifest: { ...document }, ...(signatureProblem === undefined ? {} : { signatureProblem }) };
  }

  async #checkRecord(text: string): Promise<CheckedRecord | undefined> {
    const parsed = parseUploadRecord(text);
    if (!parsed.ok) return undefined;
    const document = parsed.manifest;
    const { by, at, storedSha256, clusterId, files, signature } = document;
    if ((await this.#options.trust.findSignatureProblem({ document, by, at })) !== undefined)
      return undefined;
    const recipients = document.recipients.map((recipient) => this.#shared(recipient));
    if (signature?.method === 'certificate') signature.certificates = this.#shared(signature.certificates);
    const upload = { recipients, ...(clusterId === undefined ? {} : { clusterId }) };
    return {
      by,
      storedSha256,
      upload,
      ...(files && { files }),
      ...(signature === undefined ? {} : { signature }),
    };
  }

  #shared(text: string): string {
    const known = this.#sharedTexts.get(text);
    if (known === undefined) this.#sharedTexts.set(text, text);
    return known ?? text;
  }

  /** Returns `undefined` if the file is not listed, or if another host has removed it since. */
  async #find<T>(
    directory: CopyDirectory,
    file: RemoteFile | undefined,
    check: (text: string) => T | Promise<T>,
  ): Promise<FileFinding<T> | undefined> {
    if (file === undefined) return undefined;
    const { seen, readsAgain = false } = this.#options;
    const known = readsAgain ? undefined : seen?.get<T>(file);
    if (known !== undefined) return known;
    const read = await this.#readText(file.name);
    if (read === undefined) return undefined;
    const finding = 'text' in read ? { value: await check(read.text) } : read;
    if (markTimeOf(directory) === undefined) seen?.set(file, finding);
    return finding;
  }

  async #readText(name: string): Promise<TextOfFile | undefined> {
    const read = await this.#options.session.readText(name);
    const fault = read !== undefined && 'failure' in read && read.failure.kind === 'fault' && read.failure;
    this.#faultsInARow = fault === false ? 0 : this.#faultsInARow + 1;
    if (fault === false || this.#faultsInARow < MAX_FAULTS_IN_A_ROW) return read;
    throw new AgentError(fault.code, fault.message);
  }
}

/** Adds the message of a failure to the list. */
function valueOf<T>(finding: FileFinding<T> | undefined, failures: string[]): T | undefined {
  if (finding === undefined || 'value' in finding) return finding?.value;
  failures.push(finding.failure.message);
  return undefined;
}
