import { type ComponentChild, h } from 'preact';

/** Work that was done is never shown as none. */
export function shareText(percent: number): string {
  return percent > 0 && percent < 0.5 ? '<1%' : `${Math.round(percent)}%`;
}

export function ShareBar({ percent }: { readonly percent: number }): ComponentChild {
  return h('span', { class: 'bar' }, h('i', { class: 'w', style: { width: `${percent}%` } }));
}
