import { accessSync, constants } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { delimiter, join } from 'node:path';
import type { AxeResults } from 'axe-core';
import { chromium, type Browser, type BrowserContextOptions, type Page } from 'playwright-core';

const PATH = (process.env['PATH'] ?? '').split(delimiter);
const CHROMIUM = PATH.map((directory) => join(directory, 'chromium')).find(isExecutable);

/** Why tests with a browser are skipped. Debian's package `chromium` contains it. */
export const whyNoBrowser = CHROMIUM === undefined ? 'chromium is not installed' : undefined;

/** For a busy machine, as everywhere in the tests. */
const TIMEOUT_MS = 60_000;
const HEIGHT = 800;

/** `LIFEBOAT_SCREENSHOTS=DIR`: where the tests write what they see. */
const SCREENSHOTS = process.env['LIFEBOAT_SCREENSHOTS'];

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

export async function openBrowser(): Promise<Browser> {
  if (CHROMIUM === undefined) throw new Error(whyNoBrowser);
  return await chromium.launch({ executablePath: CHROMIUM });
}

/** A page in a window of its own, and everything that the browser reported about it. */
export interface Window {
  readonly name: string;
  readonly page: Page;
  readonly problems: string[];
}

export async function openWindow(
  browser: Browser,
  url: string,
  options: { readonly width: number; readonly colorScheme: 'light' | 'dark' },
): Promise<Window> {
  const { width, colorScheme } = options;
  const settings: BrowserContextOptions = { viewport: { width, height: HEIGHT }, colorScheme };
  const context = await browser.newContext(settings);
  await context.grantPermissions(['clipboard-read', 'clipboard-write']);
  const page = await context.newPage();
  page.setDefaultTimeout(TIMEOUT_MS);
  const problems: string[] = [];
  // Chromium also reports violations of the content security policy here.
  page.on('console', (message) => {
    if (['error', 'warning'].includes(message.type())) problems.push(message.text());
  });
  page.on('pageerror', (error) => problems.push(String(error)));
  await page.goto(url);
  return { name: `${width}-${colorScheme}`, page, problems };
}

/** Writes `page-SITUATION-WIDTH-SCHEME.png`, if `npm run docs:pictures` asks for it. */
export async function takeScreenshot({ name, page }: Window, situation: string): Promise<void> {
  if (SCREENSHOTS === undefined) return;
  await mkdir(SCREENSHOTS, { recursive: true });
  await page.screenshot({ path: join(SCREENSHOTS, `page-${situation}-${name}.png`), fullPage: true });
}

const AXE = createRequire(import.meta.url).resolve('axe-core/axe.min.js');

/** What axe-core finds serious for people who use a keyboard, a screen reader or strong contrasts. */
export async function accessibilityProblems({ page }: Window): Promise<string[]> {
  await page.evaluate(await readFile(AXE, 'utf8'));
  const { violations } = await page.evaluate<AxeResults>('axe.run()');
  return violations
    .filter(({ impact }) => impact === 'serious' || impact === 'critical')
    .map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html).join(' ')}`);
}

const LAYOUT = join(import.meta.dirname, 'page', 'layout-problems.mjs');

/** A small and a usual phone, the narrowest window with the wide layout, and a desktop. */
const WIDTHS = [320, 390, 770, 1280];

/** Returns the words that break, the texts that overlap, and all that leaves its box, at each width. */
export async function layoutProblems({ page }: Window): Promise<string[]> {
  const script = await readFile(LAYOUT, 'utf8');
  const own = page.viewportSize();
  const problems: string[] = [];
  for (const width of WIDTHS) {
    await page.setViewportSize({ width, height: HEIGHT });
    problems.push(...(await page.evaluate<string[]>(script)).map((problem) => `${width} px: ${problem}`));
  }
  if (own !== null) await page.setViewportSize(own);
  return problems;
}
