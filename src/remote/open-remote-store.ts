import type { Clock } from '../base/clock.ts';
import { DirectoryStore } from './directory-store.ts';
import type { RemoteSettings } from './remote-settings.ts';
import type { RemoteStore } from './remote-store.ts';

/** Opens the store without a connection. Loads the AWS SDK only for S3, so only the thread for remote copies calls it. */
export async function openRemoteStore(settings: RemoteSettings, clock: Clock): Promise<RemoteStore> {
  if (!('s3' in settings)) return new DirectoryStore(settings.directory.path, clock);
  const { S3Store } = await import('./s3-store.ts');
  return await S3Store.open(settings.s3, clock);
}
