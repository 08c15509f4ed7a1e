import { type ComponentChild, h } from 'preact';
import type { NodeRow } from '../view.ts';
import { Table } from './table.ts';

export function Nodes({ nodes }: { readonly nodes: readonly NodeRow[] }): ComponentChild {
  const columns = [
    { title: 'Node' },
    { title: 'Role' },
    { title: 'Tasks', isNumber: true },
    { title: 'CPU', isNumber: true },
    { title: 'Disk free', isNumber: true, isSpare: true },
  ];
  const rows = nodes.map(({ address, part, tasks, cpu, diskFree, isGone }) => {
    return { key: address, isBad: isGone, cells: [address, part, tasks, cpu, diskFree] };
  });
  return h(
    'section',
    { id: 'nodes', tabIndex: -1 },
    h('h2', {}, 'Nodes'),
    h(Table, { columns, rows, name: 'Nodes' }),
  );
}
