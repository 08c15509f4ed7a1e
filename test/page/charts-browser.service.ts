/** The charts and samples of a real Python job, in a browser. */
import { nodePlace } from '../../src/page/index.ts';
import { accessProblems, openBrowser, whyNoBrowser } from '../helpers/browser.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { servePlace, startClicks } from './windowed-job.ts';

const MARKUP = '<img src=x onerror=alert(1)>';

/** How many pixels of the first chart have exactly this color. */
const pixelsOf = (color: readonly number[]): string => `(() => {
  const canvas = document.querySelector('.plot canvas');
  const copy = new OffscreenCanvas(canvas.width, canvas.height).getContext('2d');
  copy.drawImage(canvas, 0, 0);
  const { data } = copy.getImageData(0, 0, canvas.width, canvas.height);
  const has = (at) => [${color}].every((value, i) => data[at + i] === value);
  return data.filter((_, at) => at % 4 === 0 && has(at)).length;
})()`;

testUnless(
  whyNoBrowser(),
  'a browser that opens late gets charts with the restart marked, and samples as text',
  async (t) => {
    const node = await startClicks(t, tmpDir(t));
    const { service } = node;
    const click = (text: string): Promise<unknown> => service.append('in.txt', Buffer.from(text));
    const taskOf = async () => (await service.tasks('clicks'))[1];
    await click('ann 1\nbob 2\ncyd 3\n');
    await until(async () => (await taskOf()).counts.stateKeys === 3, { what: 'three keys' });
    await service.killTask(node.address, (await taskOf()).pids[0]);
    await click('dan 4\n');
    await until(async () => (await taskOf()).counts.stateKeys === 4, { what: 'four keys' });

    const { link } = await servePlace(t, nodePlace(node));
    const browser = await openBrowser(t);
    const page = await browser.newPage({ viewport: { width: 1200, height: 900 } });
    const problems: string[] = [];
    page.on('console', (message) => problems.push(message.text()));
    page.on('pageerror', (error) => problems.push(error.message));
    page.on('dialog', (dialog) => problems.push(dialog.message()));
    await page.goto(link);
    await page.getByText('4 entries').waitFor();
    await page.getByText('the operator process of count[0]').waitFor();
    await page.getByRole('img', { name: /^Throughput since / }).waitFor();
    t.deepEqual(await page.locator('figcaption b').allTextContents(), [
      ...['Throughput', 'Lag', 'Result lag', 'Watermark lag', 'State size', 'Stored state'],
    ]);
    const drawings = () => Promise.all(['.steps', '.flow'].map((one) => page.locator(one).count()));
    t.deepEqual(await drawings(), [1, 0]);
    await page.getByRole('button', { name: 'Show stages' }).click();
    await page.getByRole('button', { name: 'Show steps' }).waitFor();
    t.deepEqual(await drawings(), [0, 1]);
    await page.getByRole('button', { name: 'Show steps' }).click();
    const marks = { light: [0xb4, 0x43, 0x0a], dark: [0xff, 0x9d, 0x63] };
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme });
      const isMarked = async () => (await page.evaluate<number>(pixelsOf(marks[colorScheme]))) > 20;
      await until(isMarked, { what: `the mark of the restart in the ${colorScheme} scheme` });
    }
    await page.setViewportSize({ width: 390, height: 800 });
    const fits = () => page.evaluate<boolean>('document.body.scrollWidth <= innerWidth');
    await until(fits, { what: 'the charts to shrink' });
    t.deepEqual(await accessProblems(page), []);

    await page.getByRole('button', { name: 'Samples' }).click();
    const outputOf = (step: string) => page.getByRole('group', { name: `Output of ${step}` });
    await outputOf('parse').getByText('No output since sampling started.').waitFor();
    await click(`guest 5\n${MARKUP} 60\n`);
    await outputOf('per_user').getByText("'user': 'ann'").waitFor();
    const [guest, markup] = ["{'user': 'guest', 'at': 5}", `{'user': '${MARKUP}', 'at': 60}`];
    t.deepEqual(await outputOf('parse').locator('pre').allTextContents(), [markup, guest]);
    t.deepEqual(await outputOf('is_known').locator('pre').allTextContents(), [markup]);
    t.true(await fits());
    t.deepEqual(await accessProblems(page), []);

    await click('eve 1\n');
    await page.getByRole('button', { name: 'No, 1 failed' }).click();
    t.regex(await page.locator('.letters li').innerText(), /\blate\b/i);
    t.deepEqual(problems, []);
  },
);
