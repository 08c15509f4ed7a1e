/**
 * The connector of a URL that a plug-in serves. It is made from what the job has stored about the
 * plug-in (`job/plugin-spec.ts`), and calls Python only to check, open or release.
 */
import {
  type ConnectorSpec,
  PLUGIN_CONNECTOR,
  type PluginSpec,
  traitsOf,
} from '../../job/index.ts';
import type { Connector } from '../connector.ts';
import { pluginSink } from './plugin-sink.ts';
import { pluginSource } from './plugin-source.ts';

/** A job as the user wrote it has no description, so nothing but its kind is known. */
const UNDESCRIBED: Connector = { kind: PLUGIN_CONNECTOR, schemes: [] };

const made = new WeakMap<PluginSpec, Connector>();

export function pluginConnector(connector: ConnectorSpec): Connector {
  const { plugin } = connector;
  if (plugin === undefined) return UNDESCRIBED;
  const traits = traitsOf({ file: '', connector });
  const found = made.get(plugin) ?? {
    ...UNDESCRIBED,
    source: pluginSource(plugin, traits),
    sink: pluginSink(plugin, traits),
  };
  made.set(plugin, found);
  return found;
}
