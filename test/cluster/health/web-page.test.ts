import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parseDocument } from 'yaml';
import type { Level } from '../../../src/agent/page/level.ts';
import {
  accessibilityProblems,
  layoutProblems,
  openBrowser,
  openWindow,
  takeScreenshot,
  whyNoBrowser,
  type Window,
} from '../../support/browser.ts';
import { RUNS_ALL } from '../../support/all-cases.ts';
import { MOUNTED } from '../../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { etcdThatMayFail, flags } from '../obstacles.ts';
import {
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  runUnwatched,
  save,
  threeOf,
  type Scene,
} from '../restore-scene.ts';
import { fillQuota, follow, SMALL_QUOTA } from './shown-problems.ts';

const WINDOWS = [
  { width: 1280, colorScheme: 'light' },
  ...(!RUNS_ALL
    ? []
    : ([
        { width: 390, colorScheme: 'dark' },
        { width: 1280, colorScheme: 'dark' },
        { width: 390, colorScheme: 'light' },
      ] as const)),
] as const;

/** Waits until every window has the level and shows each text in its section, and checks what else they show. */
async function expectShown(
  windows: readonly Window[],
  situation: string,
  level: Level,
  shown: Readonly<Record<string, string>>,
): Promise<void> {
  for (const window of windows) {
    const { page, problems } = window;
    await expect.poll(() => page.locator('body').getAttribute('data-level'), PATIENT).toBe(level);
    for (const [section, text] of Object.entries(shown))
      await expect.poll(() => page.locator(section).innerText(), PATIENT).toContain(text);
    expect({ situation, problems }).toEqual({ situation, problems: [] });
    expect(await accessibilityProblems(window)).toEqual([]);
  }
  await expectTidy(windows, situation);
}

/** Takes the pictures, and checks the layout. The colours do not change it, so one window is enough. */
async function expectTidy(windows: readonly Window[], situation: string): Promise<void> {
  for (const window of windows) await takeScreenshot(window, situation);
  for (const window of windows.slice(0, 1)) {
    expect.soft({ situation, layout: await layoutProblems(window) }).toEqual({ situation, layout: [] });
    expect.soft(await window.page.locator('main p', { hasText: '`' }).allInnerTexts()).toEqual([]);
  }
}

async function repairFirstProblem(scene: Scene): Promise<void> {
  const { problems } = await scene.lab.ask(scene.lab.host(0), 'cluster.status', {});
  await follow(scene, problems?.[0]?.steps ?? []);
}

test.skipIf(whyNoBrowser !== undefined)(
  `the web page shows the cluster, a restore and the next command in a browser${whyNoBrowser === undefined ? '' : ` (${whyNoBrowser})`}`,
  async () => {
    await using store = await temporaryDirectory(MOUNTED);
    const offsite = { directory: { path: join(store.path, 'copies') }, encryptTo: 'none' };
    await using scene = await openHealthyScene({
      hosts: 3,
      etcdProgram: etcdThatMayFail,
      etcdFlags: [SMALL_QUOTA],
      overrides: () => ({ snapshots: { offsite } }),
    });
    const { lab } = scene;
    const [h1, h2, h3] = threeOf(scene);
    await putKeys(h1, 1000);
    await using browser = await openBrowser();
    const windows = await Promise.all(
      WINDOWS.map((options) => openWindow(browser, h1.monitoringUrl, options)),
    );

    await expectShown(windows, 'no-offsite-copy', 'warning', {
      '#summary': 'all data would be lost',
      '#problems': 'lifeboat snapshot push',
    });
    await repairFirstProblem(scene);
    await expectShown(windows, 'healthy', 'ok', { '#summary': '3 of 3', '#hosts': 'h3' });

    await fillQuota(scene, h1);
    await expectShown(windows, 'nospace', 'down', { '#summary': 'NOSPACE', '#urgent': 'alarm disarm' });
    await repairFirstProblem(scene);

    await lab.stopAgent(h3, 'SIGTERM');
    await expectShown(windows, 'one-host-down', 'warning', {
      '#summary': '2 of 3',
      '#next': 'Bring h3 back',
    });
    await lab.stopAgent(h2, 'SIGTERM');
    await expectShown(windows, 'two-hosts-off', 'down', {
      '#summary': 'h1 runs without quorum at revision',
      '#next .step:first-of-type': 'lifeboat snapshot save',
    });
    for (const { page } of windows) {
      await page.keyboard.press('Tab');
      await page.keyboard.press('Enter');
      await page.getByRole('button', { name: 'Copied' }).first().waitFor();
      expect(await page.evaluate('navigator.clipboard.readText()')).toBe('lifeboat snapshot save');
    }
    await save(scene, h1);
    await Promise.all([lab.startAgent(h2), lab.startAgent(h3)]);
    await lab.untilHealthy();
    for (const { page } of windows)
      await expect.poll(() => page.getByRole('button', { name: 'Copied' }).count(), PATIENT).toBe(0);

    await flags.waitsOnNewData(h2).set();
    runUnwatched(scene, h1, await plan(scene, h1, '--discard-current'));
    await expectShown(windows, 'restore', 'busy', {
      '#summary': 'A restore is running: verifying',
      '#operation': 'lifeboat restore watch',
    });

    await flags.refusesNewData(h2).set();
    await flags.waitsOnNewData(h2).clear();
    await expectShown(windows, 'rolled-back', 'ok', {
      '#ended-operation': 'rolled back',
      '#summary': '3 of 3',
    });

    await lab.stopAgent(h1, 'SIGTERM');
    for (const { page } of windows) await page.getByText('No connection to the agent').waitFor();
    await expectTidy(windows, 'no-connection');

    const config = parseDocument(await readFile(h1.configFile, 'utf8'));
    config.setIn(['snapshots', 'log'], { everySeconds: 1 });
    await writeFile(h1.configFile, config.toString());
    await lab.startAgent(h1);
    for (const { page } of windows) {
      await page.locator('#connection').waitFor({ state: 'hidden' });
      await expect.poll(() => page.locator('#timeline').innerText(), PATIENT).toMatch(/go back\s+from \d/);
    }
    await expectTidy(windows, 'log');
  },
);
