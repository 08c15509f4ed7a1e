import { type ComponentChild, h } from 'preact';
import { useState } from 'preact/hooks';

/** Asks for the link when the address lacks its end. */
export function Entrance({ isWrong }: { readonly isWrong: boolean }): ComponentChild {
  const [text, setText] = useState('');
  const open = (event: Event): void => {
    event.preventDefault();
    location.hash = text.trim().replace(/^.*#/, '');
    location.reload();
  };
  return h(
    'main',
    { class: 'alone' },
    h('h1', {}, 'RainStorm'),
    h(
      'p',
      {},
      isWrong
        ? 'The access token in this link is not valid: the link is incomplete, or the web UI was restarted.'
        : 'This link has no access token, which is the part after the #.',
      ' Paste the full link that ',
      h('code', {}, 'rainstorm'),
      ' printed.',
    ),
    h(
      'form',
      { onSubmit: open },
      h('input', {
        'aria-label': 'Link',
        placeholder: 'http://127.0.0.1:7080/#...',
        value: text,
        onInput: (event: Event) => setText((event.target as HTMLInputElement).value),
      }),
      h('button', { class: 'act' }, 'Open'),
    ),
  );
}
