import { mkdir, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundleAgent } from './bundle-agent.ts';
import { sourceRelease } from './source-release.mjs';

// `npm run build`: the program that the packages have, as `dist/main.js`, for a host that has Node. `npm pack` packs it.

const ROOT = join(fileURLToPath(import.meta.url), '../..');
const DIST = join(ROOT, 'dist');
const PROGRAM = join(DIST, 'main.js');

const { text, licenses } = await bundleAgent(ROOT, sourceRelease(ROOT).release);
await mkdir(DIST, { recursive: true });
await writeFile(join(DIST, 'licenses-of-packages.txt'), licenses);
// Renamed, as one that runs may read its own file for a stack trace.
await writeFile(`${PROGRAM}.partial`, `#!/usr/bin/env node\n${text}`, { mode: 0o755 });
await rename(`${PROGRAM}.partial`, PROGRAM);
