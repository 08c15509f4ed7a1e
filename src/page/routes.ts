/** The HTTP routes of the web UI. The server checks the request's token before it calls one. */
import * as z from 'zod';
import type { Service } from '../api/index.ts';
import { type Clock, fault, isFault } from '../core/index.ts';
import type { Verdict } from '../verify/index.ts';
import { readCharts } from './charts.ts';
import type { JobLosses } from './job-losses.ts';
import { letterInputs, lettersOf } from './letters.ts';
import { jobLog, searchText, taskLog } from './logs.ts';
import { METRICS_TYPE, metricsText } from './metrics.ts';
import type { Place } from './places.ts';
import { readSamples } from './samples.ts';
import type { Proof } from './view.ts';
import type { Viewer } from './viewer.ts';
import { readViews } from './views.ts';

export interface RouteOptions {
  readonly place: Place;
  readonly viewer: Viewer;
  /** Kept from one scrape to the next. */
  readonly scrapedLosses: JobLosses;
  readonly clock: Clock;
  readonly mayStop: boolean;
  readonly reach: () => string;
  readonly maySample: boolean;
}

/** What is sent as it is; other answers become JSON. */
export class TextAnswer {
  readonly text: string;
  readonly type: string;

  constructor(text: string, type = 'text/plain; charset=utf-8') {
    this.text = text;
    this.type = type;
  }
}

type Route = (
  options: RouteOptions,
  given: Readonly<Record<string, string>>,
  signal: AbortSignal,
) => Promise<object>;

const job = z.string().min(1).max(1024);
const number = z.coerce.number().int().nonnegative();

/** By method and path. Parameters are in the address of a GET, and in the body of a POST. */
export const routes: Readonly<Record<string, Route>> = {
  'GET /api/view': ({ viewer }) => viewer.view(),
  'GET /api/job': ({ viewer }, given) => viewer.card(z.object({ job }).parse(given).job),
  'GET /api/older': ({ viewer }) => viewer.older(),
  'GET /api/night': ({ viewer }) => viewer.night(),
  'GET /api/charts': ({ place, clock }, given) => {
    const { job: id } = z.object({ job }).parse(given);
    return place.ask(({ service }) => readCharts(service, id, clock.wall()));
  },
  'POST /api/samples': ({ place, maySample }, given) => {
    const { job: id } = z.object({ job }).parse(given);
    if (!maySample) throw fault('PAGE_SAMPLES_OFF', {});
    return place.ask(({ service }) => readSamples(service, id));
  },
  'POST /api/views': ({ place, viewer, maySample }, given) => {
    const asked = z.object({ job, stored: z.enum(['always', 'never', 'small']).default('small') });
    const { job: name, stored } = asked.parse(given);
    return place.ask(async ({ service }) => {
      const view = await service.job(name);
      return readViews(service, view, viewer.costs.of(view.job), { stored, maySample });
    });
  },
  'GET /api/letters': ({ place }, given) => {
    const { job: id } = z.object({ job }).parse(given);
    return place.ask(({ service }) => lettersOf(service, id));
  },
  'GET /api/trace': ({ place }, given) => {
    const { job: id, tuple } = z.object({ job, tuple: z.string().min(1).max(4096) }).parse(given);
    return place.ask(({ service }) => service.trace(id, tuple));
  },
  'GET /api/record': ({ place }, given) => {
    const { job: id, tuple } = z.object({ job, tuple: z.string().min(1).max(4096) }).parse(given);
    return place.ask(async ({ service }) => ({ isRecord: await isRecordId(service, id, tuple) }));
  },
  'GET /api/inputs': ({ place }, given) => {
    const { job: id } = z.object({ job }).parse(given);
    return place.ask(async ({ service }) => new TextAnswer(await letterInputs(service, id)));
  },
  'GET /metrics': async ({ place, scrapedLosses }) =>
    new TextAnswer(await place.ask((node) => metricsText(node, scrapedLosses)), METRICS_TYPE),
  'GET /api/log': ({ place }, given) => {
    const asked = z.object({
      job,
      stage: number.optional(),
      index: number.optional(),
      from: number.optional(),
      node: z.string().max(1024).optional(),
    });
    const { job: id, stage, index, from = null, node = null } = asked.parse(given);
    return place.ask(({ service }) =>
      stage === undefined || index === undefined
        ? jobLog(service, id, from)
        : taskLog(service, id, { stage, index, from, node }),
    );
  },
  'GET /api/search': ({ place }, given, signal) => {
    const { text } = z.object({ text: z.string().min(1).max(500) }).parse(given);
    return place.ask(({ service }) => searchText(service, text, signal));
  },
  'POST /api/verify': async ({ place }, given) => {
    const { job: id } = z.object({ job }).parse(given);
    return proofOf(await place.ask(({ service }) => service.verify(id)));
  },
  'POST /api/stop': ({ place, mayStop, reach }, given) => {
    const { job: id, name } = z.object({ job, name: z.string() }).parse(given);
    if (!mayStop) throw fault('PAGE_ONLY_LOOKS', { job: id.slice(0, 8) + reach() });
    return place.ask(async ({ service }) => {
      const view = await service.job(id);
      if (view.name !== name) throw fault('PAGE_NAME_WRONG', { name: view.name });
      const { state } = await service.stop(view.job, 'drain');
      return { state };
    });
  },
};

/** Whether `tuple` names a source of the job. Only its logs have the files of a pattern. */
async function isRecordId(service: Service, job: string, tuple: string): Promise<boolean> {
  const file = tuple.slice(0, tuple.lastIndexOf(':'));
  const { sources } = await service.spec(job);
  if (sources.some((source) => source.file === file)) return true;
  try {
    await service.trace(job, tuple);
    return true;
  } catch (error) {
    if (isFault(error, 'TUPLE_UNKNOWN')) return false;
    throw error;
  }
}

function proofOf({ proved, summary, checks }: Verdict): Proof {
  return {
    isProved: proved,
    summary,
    checks: checks.map(({ claim, outcome, counterExample }) => ({
      claim,
      outcome,
      first: counterExample ?? '',
    })),
  };
}

/** The HTTP status for `error`. */
export function statusOf(error: unknown): number {
  if (error instanceof z.ZodError || isFault(error, 'PAGE_REQUEST_INVALID')) return 400;
  if (isFault(error, 'JOB_UNKNOWN') || isFault(error, 'LOG_FILE_MISSING')) return 404;
  if (isFault(error, 'TUPLE_UNKNOWN')) return 404;
  if (isFault(error, 'PAGE_ONLY_LOOKS') || isFault(error, 'PAGE_NAME_WRONG')) return 403;
  if (isFault(error, 'PAGE_SAMPLES_OFF')) return 403;
  return isFault(error) ? 503 : 500;
}
