/**
 * Expands each query in the web UI's graph into its tables, views and outputs.
 *
 *   before:  orders.csv -> query -> totals.csv
 *   after:   orders.csv -> view paid -> view by_customer -> totals.csv
 *
 * The query's table and output are boxes too. Here they have been merged with the source and the
 * sink.
 */
import { basename } from 'node:path';
import type { ViewCost } from '../api/index.ts';
import { shortCount } from '../core/index.ts';
import type { StepBox } from './view.ts';

/** A box, and the ids of those that feed it. */
export interface Linked extends StepBox {
  readonly from: readonly string[];
  /** For a query, the ids of the boxes that feed each of its inputs. */
  readonly inputs?: readonly (readonly string[])[];
  /** For a sink, the names by which its Python file refers to it. */
  readonly aliases?: readonly string[];
}

/** The file, table or topic, without the options of a URL. */
export function shortName(file: string): string {
  return basename(file.includes('://') ? file.replace(/\?.*/, '') : file);
}

/** @param costs one entry for each table, view and output of the job's queries */
export function withViews(boxes: readonly Linked[], costs: readonly ViewCost[]): Linked[] {
  let drawn = [...boxes];
  for (const { id, name, kind } of boxes) {
    const views = costs.filter(({ step }) => step === name);
    // The files of two stages may each have a query of this name.
    const isUnique = boxes.filter((box) => box.kind === 'sql' && box.name === name).length === 1;
    if (kind === 'sql' && isUnique && views.length > 0) drawn = expanded(drawn, id, views);
  }
  return drawn;
}

/** Replaces the box `queryId` with boxes for `views`, except for views that nothing reads. */
function expanded(boxes: readonly Linked[], queryId: string, views: readonly ViewCost[]): Linked[] {
  const idOf = (id: string): string => `${queryId} ${id}`;
  const outputs = views.filter(({ kind }) => kind === 'output');
  const read = new Set(views.flatMap(({ from }) => from));
  const used = views.filter(({ id, kind }) => kind !== 'view' || read.has(id));
  let drawn = boxes.flatMap((box): Linked[] => {
    if (box.id === queryId) return used.map((view) => viewBox(view, box, idOf));
    const outputIds = outputsFeeding(box, outputs).map(({ id }) => idOf(id));
    return [rewired(box, queryId, outputIds)];
  });
  for (const { id, kind } of used) {
    if (kind !== 'view') drawn = withEndMerged(drawn, idOf(id));
  }
  return drawn;
}

/** The outputs that name `box` as a consumer, or all of them if none does. */
function outputsFeeding(box: Linked, outputs: readonly ViewCost[]): readonly ViewCost[] {
  const names = box.aliases ?? [box.name];
  const named = outputs.filter(({ consumers = [] }) =>
    consumers.some((name) => names.includes(name)),
  );
  return named.length > 0 ? named : outputs;
}

/** Makes `box` read from `newIds` wherever it read from `oldId`. */
function rewired(box: Linked, oldId: string, newIds: readonly string[]): Linked {
  const replaced = (ids: readonly string[]): string[] => [
    ...new Set(ids.flatMap((id) => (id === oldId ? newIds : id))),
  ];
  return { ...box, from: replaced(box.from), inputs: box.inputs?.map(replaced) ?? [] };
}

function viewBox(view: ViewCost, query: Linked, idOf: (id: string) => string): Linked {
  const { id, name, kind, position, timeShare, rows, note } = view;
  const unit = rows === 1 ? 'row' : 'rows';
  const held = rows === null ? undefined : `${shortCount(rows)} ${unit}`;
  // A view has a note only to explain why it stores nothing.
  const state = note === '' ? held : 'no state';
  // A view without statements runs within another box, and 0% would suggest that it is free.
  const hasOwnWork = kind === 'table' || Boolean(view.statements?.length);
  return {
    id: idOf(id),
    // A followed view of a database goes by its URL.
    name: name.includes('://') ? shortName(name) : name,
    kind,
    counts: '',
    // Late rows are counted for the whole query, so only the job's line can name them.
    warning: '',
    group: query.group,
    from: kind === 'table' ? (query.inputs?.[position] ?? query.from) : view.from.map(idOf),
    ...(timeShare !== null && hasOwnWork && { timePercent: 100 * timeShare }),
    ...(state !== undefined && { state }),
  };
}

/**
 * A table and its source are one box, and so are an output and its sink, unless either has another
 * neighbour.
 */
function withEndMerged(boxes: readonly Linked[], id: string): Linked[] {
  const readersOf = (read: string): Linked[] => boxes.filter(({ from }) => from.includes(read));
  const [own] = boxes.filter((box) => box.id === id);
  const isTable = own.kind === 'table';
  const ends = isTable ? boxes.filter((box) => own.from.includes(box.id)) : readersOf(id);
  if (ends.length !== 1 || ends[0].kind !== (isTable ? 'source' : 'sink')) return [...boxes];
  const [end] = ends;
  const isExclusive = isTable ? readersOf(end.id).length === 1 : end.from.length === 1;
  if (!isExclusive) return [...boxes];
  const merged = { ...own, name: end.name, counts: end.counts, from: isTable ? [] : own.from };
  return boxes.filter((box) => box !== end).map((box) => (box === own ? merged : box));
}
