/** Opens the web UI in a browser, and reads it as an operator would. */
import type { ExecutionContext } from 'ava';
import type { BrowserContextOptions, Locator, Page } from 'playwright-core';
import { systemClock } from '../../src/core/index.ts';
import { DataPlace } from '../../src/page/index.ts';
import type { Place } from '../e2e/helpers/place.ts';
import { openBrowser } from '../helpers/browser.ts';
import { servePlace } from './windowed-job.ts';

export async function openLink(
  t: ExecutionContext,
  link: string,
  options: BrowserContextOptions = {},
): Promise<Page> {
  const browser = await openBrowser(t);
  const page = await browser.newPage({ viewport: { width: 1280, height: 720 }, ...options });
  await page.goto(link);
  return page;
}

/** The web UI of the job that this process runs in `place`. */
export async function openRun(t: ExecutionContext, place: Place): Promise<Page> {
  const data = new DataPlace(place.path('.rainstorm'), false, systemClock);
  return openLink(t, (await servePlace(t, data)).link);
}

export function sees(within: Page | Locator, text: string | RegExp): Promise<void> {
  return within.getByText(text).first().waitFor();
}

/** Waits until the question that starts with `question` has an answer, with its detail, that starts with `answer`. */
export function answers(page: Page, question: string, answer: RegExp): Promise<void> {
  const name = new RegExp(`^${question}[^?]*\\?\\s*${answer.source}`);
  return page.getByRole('region', { name: 'Health' }).getByRole('button', { name }).waitFor();
}

export function openTab(page: Page, name: string): Promise<void> {
  return page.locator('#panel').getByRole('button', { name, exact: true }).click();
}
