import { type ComponentChild, h } from 'preact';
import { useState } from 'preact/hooks';

type Scheme = 'dark' | 'light';

const STORAGE_KEY = 'theme';

/** Applies the scheme that the user chose last. Without a choice, the system's applies. */
export function restoreTheme(): void {
  const chosen = storage()?.getItem(STORAGE_KEY);
  if (chosen) document.documentElement.dataset.theme = chosen;
}

export function ThemeButton(): ComponentChild {
  const [scheme, setScheme] = useState(currentScheme);
  const other: Scheme = scheme === 'dark' ? 'light' : 'dark';
  const change = (): void => {
    document.documentElement.dataset.theme = other;
    setScheme(other);
    storage()?.setItem(STORAGE_KEY, other);
  };
  return h('button', { class: 'theme', onClick: change }, other === 'dark' ? 'Dark' : 'Light');
}

function currentScheme(): Scheme {
  const { theme } = document.documentElement.dataset;
  const isDark = theme ? theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
  return isDark ? 'dark' : 'light';
}

/** Null in a browser that blocks site data. */
function storage(): Storage | null {
  try {
    return localStorage;
  } catch (error) {
    if (error instanceof DOMException && error.name === 'SecurityError') return null;
    throw error;
  }
}
