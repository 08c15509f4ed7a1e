/** A local folder as a sink: a path that ends with a slash. It has no URL scheme, and a folder that is read is a set of files. */
import * as z from 'zod';
import { FOLDER_CONNECTOR } from '../../job/index.ts';
import type { Connector, SinkConnector } from '../connector.ts';
import { checkEarlierParts, type EarlierParts } from './earlier-parts.ts';
import { refuseLaterParts } from './later-parts.ts';
import { LocalFolder } from './local-folder.ts';
import { checkPartSettings, type PartOptions, partOptions, rollLimits } from './part-options.ts';
import { PartWriter } from './part-writer.ts';

const folderSink: SinkConnector<PartOptions, EarlierParts> = {
  // A local file costs no request, so it is written sooner than an object.
  options: z.strictObject(partOptions('10s')),
  editableOptions: ['roll', 'widen'],
  consentOptions: ['widen'],
  batch: rollLimits,

  guarantee(endpoint) {
    checkPartSettings(endpoint, 'file');
    return 'exactly-once';
  },

  async check(context) {
    context.onAnswer?.(); // listing a large archive takes time
    const folder = new LocalFolder(context);
    await folder.checkWritable();
    return checkEarlierParts(context, folder);
  },

  async open(context, writer) {
    const folder = new LocalFolder(context);
    await refuseLaterParts(context, writer, folder);
    await folder.prepare(writer.epoch);
    return new PartWriter(context, writer, folder);
  },

  release: (context) => new LocalFolder(context).removeDrafts(),
};

export const folderConnector: Connector = { kind: FOLDER_CONNECTOR, schemes: [], sink: folderSink };
