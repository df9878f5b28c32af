import { expect, test } from 'vitest';
import {
  accessibilityProblems,
  openBrowser,
  openWindow,
  takeScreenshot,
  whyNoBrowser,
  type Window,
} from '../../support/browser.ts';
import { RUNS_ALL } from '../../support/all-cases.ts';
import { etcdThatMayFail, flags } from '../obstacles.ts';
import { openHealthyScene, PATIENT, plan, putKeys, runUnwatched, save, threeOf } from '../restore-scene.ts';

const WINDOWS = [
  { width: 1280, colorScheme: 'light' },
  { width: 390, colorScheme: 'dark' },
  ...(!RUNS_ALL
    ? []
    : ([
        { width: 1280, colorScheme: 'dark' },
        { width: 390, colorScheme: 'light' },
      ] as const)),
] as const;

/** Waits until every window shows `text` in that section, and checks what else they show. */
async function expectShown(
  windows: readonly Window[],
  situation: string,
  shown: Readonly<Record<string, string>>,
): Promise<void> {
  for (const window of windows) {
    const { page, problems } = window;
    for (const [section, text] of Object.entries(shown))
      await expect.poll(() => page.locator(section).innerText(), PATIENT).toContain(text);
    await takeScreenshot(window, situation);
    const isTooWide = await page.evaluate<boolean>('document.documentElement.scrollWidth > innerWidth');
    expect({ situation, isTooWide, problems }).toEqual({ situation, isTooWide: false, problems: [] });
    expect(await accessibilityProblems(window)).toEqual([]);
  }
}

test.skipIf(whyNoBrowser !== undefined)(
  `the web page shows the cluster, a restore and the next command in a browser${whyNoBrowser === undefined ? '' : ` (${whyNoBrowser})`}`,
  async () => {
    await using scene = await openHealthyScene({ hosts: 3, etcdProgram: etcdThatMayFail });
    const { lab } = scene;
    const [h1, h2, h3] = threeOf(scene);
    await putKeys(h1, 1000);
    await save(scene, h1);
    await using browser = await openBrowser();
    const windows = await Promise.all(
      WINDOWS.map((options) => openWindow(browser, h1.monitoringUrl, options)),
    );

    const { headline } = await lab.ask(h1, 'cluster.status', {});
    await expectShown(windows, 'healthy', { '#summary': headline, '#hosts': 'h3' });

    await lab.stopAgent(h3, 'SIGTERM');
    await expectShown(windows, 'one-host-down', { '#summary': '2 of 3', '#next': 'lifeboat doctor' });
    for (const { page } of windows) {
      await page.keyboard.press('Tab');
      await page.keyboard.press('Enter');
      await page.getByRole('button', { name: 'Copied' }).waitFor();
      expect(await page.evaluate('navigator.clipboard.readText()')).toBe('lifeboat doctor');
    }
    await lab.startAgent(h3);
    await lab.untilHealthy();

    await flags.waitsOnNewData(h2).set();
    runUnwatched(scene, h1, await plan(scene, h1, '--discard-current'));
    await expectShown(windows, 'restore', {
      '#summary': 'A restore is running: verifying',
      '#operation': 'lifeboat restore watch',
    });

    await flags.refusesNewData(h2).set();
    await flags.waitsOnNewData(h2).clear();
    await expectShown(windows, 'rolled-back', { '#ended-operation': 'rolled back', '#summary': '3 of 3' });

    await lab.stopAgent(h1, 'SIGTERM');
    for (const { page } of windows) await page.getByText('No connection to the agent').waitFor();
    await lab.startAgent(h1);
    for (const { page } of windows) await page.locator('#connection').waitFor({ state: 'hidden' });
  },
);
